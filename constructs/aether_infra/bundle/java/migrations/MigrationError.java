package repairs.migrations;

/** Aborts a run of migrations. The leader logs the message. */
@SuppressWarnings("serial")
final class MigrationError extends RuntimeException {
    MigrationError(String message) {
        super(message);
    }
}
