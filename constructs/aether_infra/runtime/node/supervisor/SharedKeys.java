package aetherinfra.supervisor;

import module java.base;
import protocol.Protocol;

/** One reading of the cluster's dynamic configuration, through which the nodes and the CLI communicate. */
final class SharedKeys {
    private final Aether aether;
    private final Map<String, String> values;

    SharedKeys(Aether aether) throws IOException {
        this.aether = aether;
        values = new TreeMap<>(aether.overrides());
    }

    String get(String key) {
        return values.getOrDefault(key, "");
    }

    /** Skips a write that would change nothing. */
    void set(String key, String value) throws IOException {
        if (!get(key).equals(value)) {
            aether.setOverride(key, value);
            values.put(key, value);
        }
    }

    /** The value `hold STAMP SECONDS` of each lock, by its key: see `applications/lock.py`. */
    Map<String, String> locks() {
        return values.keySet().stream().filter(key -> key.startsWith(Protocol.KEY_LOCK + "."))
                .collect(Collectors.toMap(key -> key, this::get));
    }

    /** The holder learns from the key `expired` that it has lost the lock, so that is written first. */
    void removeLock(String key) throws IOException {
        set(Protocol.KEY_EXPIRED, key);
        aether.deleteOverride(key);
    }

    /** A lock without a valid lifetime must not block deployments forever. */
    static int lifetimeOf(String lock) {
        var words = lock.split(" ");
        return words.length == 3 && words[2].matches("[1-9][0-9]{0,5}") ? Integer.parseInt(words[2]) : Protocol.MAX_LOCK_SECONDS;
    }

    /** The first word of a value as a number; empty if it is missing. */
    OptionalLong number(String key) {
        var word = get(key).split(" ")[0];
        return word.matches("[0-9]{1,18}") ? OptionalLong.of(Long.parseLong(word)) : OptionalLong.empty();
    }
}
