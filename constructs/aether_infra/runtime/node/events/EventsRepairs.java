package aetherinfra.events;

import aetherinfra.repairs.Repair;
import java.util.List;

/// The repairs of events, schedules and the calls between slices.
public final class EventsRepairs {
    private EventsRepairs() {}

    public static List<Repair> list() {
        return List.of(new Publishing(), new LocalCalls(), new EveryNode());
    }
}
