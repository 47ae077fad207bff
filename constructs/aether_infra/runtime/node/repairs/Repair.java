package aetherinfra.repairs;

/// The repair of one bug.
///
/// A class can be changed only before the JVM loads it, and the JVM may load the classes that a class uses when it
/// verifies that class. A repair therefore keeps all code that uses Aether in a nested class of hooks.
public interface Repair {
    /// The name for the agent's argument `omit`.
    String name();

    /// Registers the changes, and throws if Aether's code is not as expected.
    void prepare(Patcher patcher);
}
