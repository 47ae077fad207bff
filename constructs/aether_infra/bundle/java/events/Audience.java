package repairs.events;

import java.util.Collection;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.pragmatica.cluster.state.kvstore.KVStore;
import repairs.events.Version.Source;

/**
 * The slices that must get a publisher's events if they subscribe, whether or not they run.
 *
 * <p>They are those of one version of each application: the publisher's own, and the recorded version of the others. So a
 * release can add, remove or rename a subscriber while both versions run.
 *
 * @param slices the publisher's own come first
 * @param stoppingSlices those that stop together with the publisher, and still take its last events
 */
record Audience(Set<String> slices, Set<String> stoppingSlices) {
    /** The last known version of each slice that has started here. A slice outlives both its blueprint and its announcement. */
    private static final Map<String, Version> OWN_VERSIONS = new ConcurrentHashMap<>();

    static Audience of(String publisher, KVStore store) {
        Collection<Version> versions = VersionReader.read(store);
        Version own = findOwnVersion(publisher, versions);
        var slices = new LinkedHashSet<>(own.slices);
        var applications = new HashSet<>(Set.of(Version.nameOf(own.id)));
        for (Version other : versions) {
            if (!applications.add(Version.nameOf(other.id))) {
                continue;
            }
            if (other.source == Source.RECORD) {
                slices.addAll(other.slices);
            } else {
                // The first deployment of an application must not fail the publishers of others.
                Slices.listRunning().stream().map(each -> each.artifact().asString()).filter(other.slices::contains).forEach(slices::add);
            }
        }
        return new Audience(slices, own.hasBlueprint ? Set.of() : own.slices);
    }

    /** Notes that a slice has started, and returns all slices of its version. */
    static Set<String> addPublisher(String slice, KVStore store) {
        Collection<Version> versions = VersionReader.read(store);
        OWN_VERSIONS.remove(slice);
        // A slice that does not restart may have moved on to another version since its last event.
        OWN_VERSIONS.keySet().forEach(each -> findOwnVersion(each, versions));
        return findOwnVersion(slice, versions).slices;
    }

    /** A slice that a release leaves unchanged is in both versions. It belongs to the recorded one, unless that has stopped. */
    private static Version findOwnVersion(String publisher, Collection<Version> versions) {
        Version own = null;
        for (Version each : versions) {
            if (each.slices.contains(publisher) && (own == null || each.hasBlueprint && !own.hasBlueprint)) {
                own = each;
            }
        }
        Version last = OWN_VERSIONS.getOrDefault(publisher, new Version(publisher, Source.BLUEPRINT));
        if (own == null) {
            own = new Version(last.id, Source.BLUEPRINT);
        }
        if (own.source == Source.BLUEPRINT && own.id.equals(last.id)) {
            own = own.withSlicesOf(last);
        }
        OWN_VERSIONS.put(publisher, own);
        return own;
    }
}
