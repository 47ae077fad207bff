package aetherinfra.supervisor;

import module java.base;

/** Reads the counts of the application port's responses, which the repair `connection-limits` writes to a file that exists. */
final class Requests {
    static final String FILE = "request-counts";
    private static final Pattern COUNTS = Pattern.compile("([0-9]{1,18}) ([0-9]{1,18}) ([0-9]{1,18})\n");
    private static final int SHEDDING_PERCENT = 1;
    /** A flooded route pauses its rejections for some seconds, which must not reset the alert. */
    private static final int SHEDDING_SECONDS = 15;

    record Counts(long responses, long errors, long shed) {}

    private final Path file;
    private Optional<Counts> counts = Optional.empty();
    private Optional<Clock> sinceShedding = Optional.empty();

    Requests(Path tmp) {
        file = tmp.resolve(FILE);
    }

    void observe() {
        read().ifPresent(now -> {
            if (counts.filter(before -> isShedding(now.responses - before.responses, now.shed - before.shed)).isPresent()) {
                sinceShedding = Optional.of(new Clock());
            }
            counts = Optional.of(now);
        });
    }

    /** Empty on a node without the repairs. */
    Optional<Counts> counts() {
        return counts;
    }

    boolean isShedding() {
        return sinceShedding.filter(clock -> clock.seconds() < SHEDDING_SECONDS).isPresent();
    }

    private static boolean isShedding(long responses, long shed) {
        return shed > 0 && 100 * shed >= SHEDDING_PERCENT * responses;
    }

    /** Only the first line counts, because a new process overwrites its predecessor's longer line. */
    private Optional<Counts> read() {
        try {
            var line = COUNTS.matcher(Files.readString(file));
            return Optional.of(line).filter(Matcher::lookingAt)
                    .map(_ -> new Counts(Long.parseLong(line.group(1)), Long.parseLong(line.group(2)), Long.parseLong(line.group(3))));
        } catch (IOException _) {
            return Optional.empty();
        }
    }
}
