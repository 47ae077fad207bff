package aetherinfra.supervisor;

/** The supervisor's lines in the container's log. The CLI recognizes them by their prefix and their first words. */
final class Log {
    private String last = "";

    static void line(String text) {
        System.err.println("aether-infra: " + text.replace('\n', ' '));
    }

    /** Logs a line unless it repeats this log's previous one. An empty line only ends the repetition. */
    void change(String text) {
        if (!text.equals(last) && !text.isEmpty()) {
            line(text);
        }
        last = text;
    }
}
