package aetherinfra.repairs;

import java.lang.instrument.Instrumentation;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;

/// Applies the repairs of Aether 1.0.0-rc4. A node has all repairs, or it does not start.
///
/// The argument `omit=NAME,NAME` leaves repairs out, so that a test can show the bug that each one repairs.
public final class Repairs {
    private static final String OMIT = "omit=";

    /// `EX_CONFIG` of sysexits.h: another start would fail in the same way.
    private static final int CANNOT_START = 78;

    private Repairs() {}

    /// The repairs that every node needs, whatever its applications do.
    public static List<Repair> list() {
        return List.of(new BatchIds(), new LateBatches(), new Drain(), new Readers(), new BootstrapKey());
    }

    public static void apply(List<Repair> repairs, String argument, Instrumentation jvm) {
        var omitted = parseOmitted(repairs, argument);
        var patcher = new Patcher();
        for (var repair : repairs) {
            if (!omitted.contains(repair.name())) {
                require("the repair " + repair.name() + " does not fit", () -> repair.prepare(patcher));
            }
        }
        require("the repairs do not fit", () -> patcher.install(jvm));
    }

    private static Set<String> parseOmitted(List<Repair> repairs, String argument) {
        if (argument == null || argument.isEmpty()) {
            return Set.of();
        }
        if (!argument.startsWith(OMIT)) {
            halt("the agent's argument must be omit=NAME,NAME, but is " + argument);
        }
        var omitted = new TreeSet<>(List.of(argument.substring(OMIT.length()).split(",", -1)));
        var names = repairs.stream().map(Repair::name).toList();
        var unknown = omitted.stream().filter(name -> !names.contains(name)).toList();
        if (!unknown.isEmpty()) {
            halt("cannot omit the unknown repairs " + unknown + ". The repairs are " + names);
        }
        return omitted;
    }

    private static void require(String failure, Step step) {
        try {
            step.run();
        } catch (ReflectiveOperationException | RuntimeException | LinkageError error) {
            var cause = error instanceof ExceptionInInitializerError ? error.getCause() : error;
            halt(failure + " this build of Aether: " + cause);
        }
    }

    /// An exception from an agent would abort the JVM with a crash report.
    private static void halt(String reason) {
        System.err.println("aether-infra: the node cannot start: " + reason.lines().findFirst().orElseThrow());
        Runtime.getRuntime().halt(CANNOT_START);
    }

    private interface Step {
        void run() throws ReflectiveOperationException;
    }
}
