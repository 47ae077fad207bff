import java.lang.instrument.Instrumentation;
import java.lang.reflect.InvocationTargetException;
import java.util.List;

/**
 * Repairs bugs of Aether 1.0.0-alpha while its classes load: see installer/Installer.java.
 *
 * <p>The agent reports "loaded", and then "applied" or an error. After an error, it stops the JVM, so that Aether never runs
 * with only some of the repairs. load-repairs.sh reads the report.
 */
final class RepairAgent {
    static void start(String reportFile, Instrumentation jvm) {
        Agent.report(reportFile, "loaded");
        try {
            var installAll = Class.forName("repairs.Installer").getMethod("installAll", Instrumentation.class);
            for (Object warning : (List<?>) installAll.invoke(null, jvm)) {
                Agent.report(reportFile, warning.toString());
            }
            Agent.report(reportFile, "applied");
        } catch (Throwable error) {
            Throwable cause = error instanceof InvocationTargetException ? error.getCause() : error;
            Agent.report(reportFile, String.valueOf(cause));
            cause.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
    }
}
