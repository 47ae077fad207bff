import aetherinfra.repairs.Repairs;
import java.lang.instrument.Instrumentation;

/// Applies only the repairs in `repairs/`, which are those that the fake engine has classes for.
public final class ClusterAgent {
    public static void premain(String argument, Instrumentation jvm) {
        Repairs.apply(Repairs.list(), argument, jvm);
    }
}
