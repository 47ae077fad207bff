package aetherinfra.supervisor;

import module java.base;

/** The causes of failed requests that Aether does not report. `operations/causes.py` explains their words. */
enum Problem {
    OVERLOADED, SHEDDING, APPLICATION_PORT, MANAGEMENT_PORT, DNS, DATA_HUNG, TMP_FULL, SUPERVISOR, NOT_SERVING, HEAP,
    BEHIND, NO_RECORD;

    String word() {
        return name().toLowerCase(Locale.ROOT).replace('_', '-');
    }

    /** The words, or `-` for none. */
    static String format(Set<Problem> problems) {
        return problems.isEmpty() ? "-" : problems.stream().sorted().map(Problem::word).collect(Collectors.joining(" "));
    }
}
