package repairs;

import org.slf4j.Logger;

/** Aether logs a line for each successful call between slices. Failures, and the traces of its API, stay as they are. */
public final class Traces {
    private static final boolean ARE_WANTED = Boolean.getBoolean("aether-infra.log-calls");

    public static void logSuccess(Logger logger, String format, Object[] arguments) {
        if (ARE_WANTED) {
            logger.info(format, arguments);
        } else {
            logger.debug(format, arguments);
        }
    }
}
