package repairs;

import org.slf4j.Logger;

/** Logs successful calls between slices at DEBUG instead of INFO. Failures and the traces in Aether's API are unchanged. */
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
