package aetherinfra.plugin;

import aetherinfra.repairs.Repairs;
import java.lang.instrument.Instrumentation;

/** The entry point in Aether's JVM. Java also adds an agent's JAR to the class path, where Aether finds the plug-in. */
public final class Agent {
    private Agent() {}

    /** Applies the repairs unless the argument is `off`. */
    public static void premain(String argument, Instrumentation instrumentation) {
        if (!"off".equals(argument)) {
            Repairs.premain(System.getProperty("aether-infra.repairs", ""), instrumentation);
        }
    }
}
