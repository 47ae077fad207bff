package repairs.events;

import java.util.LinkedHashSet;
import java.util.Set;

/** One version of an application. Two that have the same id cannot be told apart, so they count as one with the slices of both. */
final class Version {
    /** What has first named a version. */
    enum Source {
        /** It should run. */
        RECORD,
        /** It is starting, and replaces the recorded version if that succeeds. */
        ANNOUNCEMENT,
        /** It is about to stop, or another tool has deployed it. A blueprint lacks the slices of later stages. */
        BLUEPRINT
    }

    final String id;
    final Source source;
    final Set<String> slices = new LinkedHashSet<>();
    boolean hasBlueprint;

    Version(String id, Source source) {
        this.id = id;
        this.source = source;
    }

    Version withSlicesOf(Version other) {
        var both = new Version(id, source);
        both.slices.addAll(slices);
        both.slices.addAll(other.slices);
        both.hasBlueprint = hasBlueprint;
        return both;
    }

    /** Removes the version number from the coordinates of an application or a slice. */
    static String nameOf(String coordinates) {
        return coordinates.substring(0, coordinates.lastIndexOf(':'));
    }
}
