package aetherinfra.supervisor;

import module java.base;
import protocol.Protocol;

/** The record of the applications that should run. `applications/desired.py` describes its format. */
public record Desired(long generation, List<Row> rows) {
    /** The key in the cluster's state. */
    public static final String KEY = Protocol.KEY_DESIRED;
    public static final Desired NONE = new Desired(0, List.of());
    /** The checksum of a JAR that another tool has deployed. */
    static final String UNKNOWN = "-";

    /** Coordinates become a path on the volume, so no part may be able to leave its directory. */
    private static final String COORDINATES = "\\w[\\w.+-]*:\\w[\\w.+-]*:\\w[\\w.+-]*";
    private static final Pattern ROW = Pattern.compile(
            "(current|previous) (%1$s) (%1$s) ([0-9]{1,9}) ([0-9]{1,9}) (-|[0-9a-f]+) (%1$s)".formatted(COORDINATES));

    /** A slice of an application, or with 0 instances its blueprint or a library. */
    record Row(boolean isCurrent, String application, String artifact, int instances, int stage, String sha1, String stored) {
        static Row adopted(String application, String artifact, int instances) {
            return new Row(true, application, artifact, instances, 0, UNKNOWN, artifact);
        }

        /** The JAR's path in a Maven repository. */
        String path() {
            var parts = stored.split(":");
            return "%s/%s/%s/%2$s-%3$s.jar".formatted(parts[0].replace('.', '/'), parts[1], parts[2]);
        }

        @Override
        public String toString() {
            var state = isCurrent ? "current" : "previous";
            return state + " " + application + " " + artifact + " " + instances + " " + stage + " " + sha1 + " " + stored;
        }
    }

    public static Desired parse(String text) throws IOException {
        if (text.isBlank()) {
            return NONE;
        }
        var parts = List.of(text.strip().split(";", -1));
        var rows = new ArrayList<Row>();
        for (var part : parts.subList(1, parts.size())) {
            var row = ROW.matcher(part);
            if (!row.matches()) {
                throw new IOException("the record of the applications has an invalid row: " + part);
            }
            rows.add(new Row(row.group(1).equals("current"), row.group(2), row.group(3), Integer.parseInt(row.group(4)),
                    Integer.parseInt(row.group(5)), row.group(6), row.group(7)));
        }
        if (!parts.getFirst().matches("[0-9]{1,18}")) {
            throw new IOException("the record of the applications has no generation");
        }
        return new Desired(Long.parseLong(parts.getFirst()), List.copyOf(rows));
    }

    /** Reads the file `deployed` of format 1: lines `slice ARTIFACT`, and then `blueprint ID`, for each application. */
    static Desired parseFormat1(String text) throws IOException {
        var record = new StringBuilder();
        var slices = new ArrayList<String>();
        for (var words : text.lines().map(line -> line.strip().split(" ")).filter(words -> words.length == 2).toList()) {
            if (words[0].equals("slice")) {
                slices.add(words[1]);
            } else if (words[0].equals("blueprint")) {
                record.append(';').append(Row.adopted(words[1], words[1], 0));
                slices.forEach(slice -> record.append(';').append(Row.adopted(words[1], slice, 3)));
                slices.clear();
            }
        }
        return record.isEmpty() ? NONE : parse("1" + record);
    }

    /** `GROUP:ARTIFACT` of some coordinates. */
    public static String nameOf(String coordinates) {
        return coordinates.substring(0, Math.max(0, coordinates.lastIndexOf(':')));
    }

    /** The slices of each application's current version, by the id of its blueprint. */
    public Map<String, Set<String>> current() {
        return listSlices(Row::isCurrent);
    }

    /** The same for the versions that a rollback restores. */
    public Map<String, Set<String>> previous() {
        return listSlices(row -> !row.isCurrent());
    }

    private Map<String, Set<String>> listSlices(Predicate<Row> isSelected) {
        var applications = new TreeMap<String, Set<String>>();
        for (var row : rows.stream().filter(isSelected).toList()) {
            var slices = applications.computeIfAbsent(row.application(), _ -> new TreeSet<>());
            if (row.instances() > 0) {
                slices.add(row.artifact());
            }
        }
        return applications;
    }

    /** The rows of both versions of an application. */
    List<Row> rowsOf(String name) {
        return rows.stream().filter(row -> nameOf(row.application()).equals(name)).toList();
    }

    /** The next generation, in which an application has the version that another tool has deployed. */
    Desired adopt(String id, Map<String, Integer> slices, long epoch) {
        var next = new ArrayList<>(rows);
        next.removeAll(rowsOf(nameOf(id)));
        next.add(Row.adopted(id, id, 0));
        slices.forEach((slice, instances) -> next.add(Row.adopted(id, slice, instances)));
        return new Desired(Math.max(generation + 1, epoch), List.copyOf(next));
    }

    @Override
    public String toString() {
        return generation + rows.stream().map(row -> ";" + row).collect(Collectors.joining());
    }
}
