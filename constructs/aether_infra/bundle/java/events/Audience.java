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
 * The slices that must get a publisher's events if they subscribe, whether or not they are running.
 *
 * <p>The slices come from one version of each application: the publisher's own version, and the recorded version of every
 * other application. A release can therefore add, remove or rename a subscriber while both versions run.
 *
 * @param slices all of those slices, starting with those of the publisher's application
 * @param stoppingSlices the slices that are stopping together with the publisher, and still receive its last events
 */
record Audience(Set<String> slices, Set<String> stoppingSlices) {
    /** The last known application version of each local slice, which can still run after the cluster has removed that version. */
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
                // Only running slices count, so that an application's first deployment fails no publisher of another one.
                Slices.listRunning().stream().map(each -> each.artifact().asString()).filter(other.slices::contains).forEach(slices::add);
            }
        }
        return new Audience(slices, own.hasBlueprint ? Set.of() : own.slices);
    }

    /** Registers a slice that has started, and returns all slices of its application version. */
    static Set<String> addPublisher(String slice, KVStore store) {
        Collection<Version> versions = VersionReader.read(store);
        OWN_VERSIONS.remove(slice);
        // A release may have moved an unchanged slice to another version since that slice last published an event.
        OWN_VERSIONS.keySet().forEach(each -> findOwnVersion(each, versions));
        return findOwnVersion(slice, versions).slices;
    }

    /** An unchanged slice is in both versions of a release. It belongs to the recorded version, unless that one has stopped. */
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
