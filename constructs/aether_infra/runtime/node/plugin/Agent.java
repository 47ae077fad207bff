package aetherinfra.plugin;

/** The entry point in Aether's JVM. Java adds an agent's JAR to the class path, where Aether finds the plug-in. */
public final class Agent {
    private Agent() {}

    /** Java requires this method. */
    public static void premain(String argument) {}
}
