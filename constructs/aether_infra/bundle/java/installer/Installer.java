package repairs;

import java.lang.instrument.Instrumentation;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Predicate;
import repairs.migrations.MigrationRepairs;
import repairs.service.ServiceRepairs;
import repairs.web.WebRepairs;

/** Installs all repairs, or none. This class has its own directory because it must be compiled after all other classes. */
public final class Installer {
    public static List<String> installAll(Instrumentation jvm) {
        return install(jvm, _ -> true);
    }

    /**
     * Prepares all changes before any takes effect, so an exception leaves Aether unchanged.
     *
     * @param isWanted selects repairs by name, so that a test can reproduce a bug without its repair
     * @return the warnings for the agent's report
     */
    static List<String> install(Instrumentation jvm, Predicate<String> isWanted) {
        var classes = new ClassFiles();
        var patcher = new Patcher(classes);
        Repairs.prepare(isWanted, patcher);
        if (isWanted.test("web")) {
            WebRepairs.prepare(patcher);
        }
        if (isWanted.test("service")) {
            ServiceRepairs.prepare(patcher);
            MigrationRepairs.prepare(patcher);
        }
        classes.install(jvm);
        var warnings = new ArrayList<String>();
        if (isWanted.test("carriers")) {
            Carriers.install(jvm, warnings);
        }
        return warnings;
    }
}
