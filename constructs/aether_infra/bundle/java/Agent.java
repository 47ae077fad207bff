import java.io.FileWriter;
import java.io.IOException;
import java.lang.instrument.Instrumentation;

/**
 * The entry point of repairs.jar. Each option {@code -javaagent:repairs.jar=NAME:FILE} starts one of its agents, which
 * appends its report to that file.
 *
 * <p>The classes in this directory need only Java 17, so that a JVM that is too old for Aether can still report an error.
 */
public final class Agent {
    public static void premain(String argument, Instrumentation jvm) {
        String[] parts = argument.split(":", 2);
        switch (parts[0]) {
            case "repairs" -> RepairAgent.start(parts[1], jvm);
            case "metrics" -> MetricsAgent.start(parts[1]);
            case "standalone" -> StandaloneAgent.start(parts[1]);
            default -> throw new IllegalArgumentException("there is no agent " + parts[0]);
        }
    }

    /** Appends one line to an agent's report. */
    static void report(String file, String line) {
        try (var writer = new FileWriter(file, true)) {
            writer.append(line.replace('\n', ' ')).append('\n');
        } catch (IOException error) {
            error.printStackTrace();
        }
    }
}
