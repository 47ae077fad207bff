package aetherinfra.plugin;

import aetherinfra.database.DatabaseRepairs;
import aetherinfra.events.EventsRepairs;
import aetherinfra.migrations.MigrationsRepairs;
import aetherinfra.overload.OverloadRepairs;
import aetherinfra.releases.ReleasesRepairs;
import aetherinfra.repairs.Repairs;
import aetherinfra.web.WebRepairs;
import java.lang.instrument.Instrumentation;
import java.util.List;
import java.util.stream.Stream;

/** The entry point in Aether's JVM. Java also adds an agent's JAR to the class path, where Aether finds the plug-in. */
public final class Agent {
    private Agent() {}

    /** Applies the repairs unless the argument is `off`. */
    public static void premain(String argument, Instrumentation instrumentation) {
        if (!"off".equals(argument)) {
            var areas = Stream.of(Repairs.list(), DatabaseRepairs.list(), MigrationsRepairs.list(), ReleasesRepairs.list(),
                    EventsRepairs.list(), OverloadRepairs.list(), WebRepairs.list());
            Repairs.apply(areas.flatMap(List::stream).toList(), System.getProperty("aether-infra.repairs", ""), instrumentation);
        }
    }
}
