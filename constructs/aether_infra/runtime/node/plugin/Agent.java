package aetherinfra.plugin;

import aetherinfra.database.DatabaseRepairs;
import aetherinfra.events.EventsRepairs;
import aetherinfra.lone.Workers;
import aetherinfra.migrations.MigrationsRepairs;
import aetherinfra.overload.OverloadRepairs;
import aetherinfra.releases.ReleasesRepairs;
import aetherinfra.repairs.Repair;
import aetherinfra.repairs.Repairs;
import aetherinfra.web.WebRepairs;
import java.lang.instrument.Instrumentation;
import java.util.List;
import java.util.stream.Stream;

/** The entry point in Aether's JVM. Java also adds an agent's JAR to the class path, where Aether finds the plug-in. */
public final class Agent {
    private Agent() {}

    /** Applies the repairs unless the argument is `off`. A worker cannot follow a release without some, so it always gets those. */
    public static void premain(String argument, Instrumentation instrumentation) {
        var isWorker = Boolean.getBoolean(Workers.PROPERTY);
        var worker = isWorker ? List.<Repair>of(new Workers()) : List.<Repair>of();
        if (!"off".equals(argument)) {
            apply(instrumentation, Stream.of(Repairs.list(), DatabaseRepairs.list(), MigrationsRepairs.list(), ReleasesRepairs.list(),
                    EventsRepairs.list(), OverloadRepairs.list(), WebRepairs.list(), worker));
        } else if (isWorker) {
            apply(instrumentation, Stream.of(ReleasesRepairs.list(), worker));
        }
    }

    private static void apply(Instrumentation instrumentation, Stream<List<Repair>> areas) {
        Repairs.apply(areas.flatMap(List::stream).toList(), System.getProperty("aether-infra.repairs", ""), instrumentation);
    }
}
