package aetherinfra.supervisor;

import module java.base;

/** One version of an application: the rows of the record that have its id. */
record Version(String id, List<Desired.Row> rows) {
    /** Core nodes that have all restarted accept a version number again, while a worker's Aether still has its JARs. */
    static final String CONFLICT = "this worker has another build with that version number, so restart it";

    /** The current version of each application, by the application's name. */
    static Map<String, Version> listCurrent(Desired record) {
        var versions = new TreeMap<String, Version>();
        record.rows().stream().filter(Desired.Row::isCurrent).collect(Collectors.groupingBy(Desired.Row::application))
                .forEach((id, rows) -> versions.put(Desired.nameOf(id), new Version(id, rows)));
        return versions;
    }

    Set<String> slices() {
        return rows.stream().filter(row -> row.instances() > 0).map(Desired.Row::artifact).collect(Collectors.toSet());
    }

    boolean conflictsWith(Version other) {
        var slices = rows.stream().filter(row -> row.instances() > 0 && !row.sha1().equals(Desired.UNKNOWN));
        return slices.anyMatch(row -> other.rows.stream().filter(each -> each.artifact().equals(row.artifact()))
                .anyMatch(each -> !each.sha1().equals(row.sha1()) && !each.sha1().equals(Desired.UNKNOWN)));
    }

    Stream<Desired.Row> asPrevious() {
        return rows.stream().map(row -> new Desired.Row(false, id, row.artifact(), row.instances(), row.stage(), row.sha1(), row.stored()));
    }
}
