package aetherinfra.overload;

import java.nio.file.Path;

/// The variables that `cluster/request_limit.py` names. Zero means that a variable is not set.
final class Settings {
    static final int MAX_CONCURRENT_REQUESTS = read("AETHER_INFRA_MAX_CONCURRENT_REQUESTS");
    static final int TIMEOUT_SECONDS = read("AETHER_INFRA_PROXY_TIMEOUT_SECONDS");
    /// The directory of the files that the node shares with its supervisor.
    static final Path SUPERVISOR_FILES = Path.of(System.getProperty("aether-infra.drain", "/tmp"));

    private Settings() {}

    private static int read(String name) {
        return Integer.parseInt(System.getenv().getOrDefault(name, "0"));
    }
}
