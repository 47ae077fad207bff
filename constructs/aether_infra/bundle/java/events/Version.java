package repairs.events;

import java.util.LinkedHashSet;
import java.util.Set;

/** One version of an application. Two versions with the same id are indistinguishable, so their slices are merged. */
final class Version {
    /** The first of these sources that lists the version. */
    enum Source {
        /** The record of the desired applications lists the version, so it should run. */
        RECORD,
        /** A release is starting the version, which replaces the recorded version if the release succeeds. */
        ANNOUNCEMENT,
        /** The version is about to stop, or another tool has deployed it. A blueprint omits the slices of later stages. */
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
