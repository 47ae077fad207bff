package aetherinfra.migrations;

/// Aborts a run of migrations. `app deploy` shows the message.
@SuppressWarnings("serial")
final class MigrationError extends RuntimeException {
    MigrationError(String message) {
        super(message);
    }
}
