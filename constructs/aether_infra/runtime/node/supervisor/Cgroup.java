package aetherinfra.supervisor;

import module java.base;

/** The container's control group, in version 1 or 2. */
final class Cgroup {
    private Cgroup() {}

    /** The content of a file; empty if this version lacks it. */
    static String read(String name) {
        try {
            return Files.readString(Path.of("/sys/fs/cgroup", name)).strip();
        } catch (IOException _) {
            return "";
        }
    }
}
