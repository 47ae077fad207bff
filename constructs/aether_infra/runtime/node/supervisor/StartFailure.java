package aetherinfra.supervisor;

/** A cause for which a new process would fail in the same way. The container exits, which stops a rolling update. */
final class StartFailure extends RuntimeException {
    private static final long serialVersionUID = 1;

    StartFailure(String cause) {
        super(cause);
    }
}
