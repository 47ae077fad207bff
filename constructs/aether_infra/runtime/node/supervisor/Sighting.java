package aetherinfra.supervisor;

import module java.base;

/** The result of one request for a slot's report. It has a report only if its kind is `REPORT`. */
record Sighting(Slot slot, String address, Kind kind, Optional<Report> report) {
    enum Kind {
        REPORT,
        /** The slot runs with another AETHER_CLUSTER_SECRET, and has a seat in a cluster that this node cannot join. */
        OTHER_CLUSTER,
        /** Something else responds, such as another version of Aether, or another slot at an outdated address. */
        STRANGER,
        /** Its ports refuse connections, or its name does not exist although DNS works. */
        GONE,
        /** The request has failed in a way that proves nothing. */
        SILENT
    }

    boolean has(Report.Flag flag) {
        return matches(each -> each.has(flag));
    }

    boolean matches(Predicate<Report> condition) {
        return report.filter(condition).isPresent();
    }

    /** Whether anything responds at the slot's address. */
    boolean responds() {
        return kind != Kind.GONE && kind != Kind.SILENT;
    }

    /** Applies the table of evidence in `docs/supervisor.md`. A voter is not down during an election. */
    Quorum.State state() {
        if (has(Report.Flag.MEMBER)) {
            return Quorum.State.UP;
        }
        boolean isDown = kind == Kind.GONE || matches(each -> !each.has(Report.Flag.VOTES));
        return isDown ? Quorum.State.DOWN : Quorum.State.UNKNOWN;
    }

    @Override
    public String toString() {
        return report.map(Report::toString).orElse(slot.name() + "," + kind.name().toLowerCase(Locale.ROOT));
    }
}
