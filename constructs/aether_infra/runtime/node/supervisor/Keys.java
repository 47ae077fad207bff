package aetherinfra.supervisor;

import module java.base;

/** The cluster's API keys and its secret. `cluster/api_keys.py` describes their variables. */
final class Keys {
    static final List<String> VARIABLES =
            List.of("AETHER_API_KEY", "AETHER_API_KEYS", "AETHER_CLIENT_KEY", "AETHER_CLUSTER_SECRET");

    /** `NAME:ROLES:ROLE` for each key. As in Aether, the last entry for a key wins. */
    private final Map<String, String> entries = new LinkedHashMap<>();
    private final String secret;

    Keys(Settings settings) {
        add(settings.text("AETHER_API_KEY") + ":aether-infra:service:OPERATOR");
        Stream.of(settings.text("AETHER_API_KEYS").split(";")).forEach(this::add);
        add(settings.text("AETHER_CLIENT_KEY") + ":client:service:VIEWER");
        if (settings.isWorker()) {
            // Only the supervisor may change a worker. The cluster's keys keep their roles in the applications.
            entries.replaceAll((_, entry) -> entry.replaceFirst("\\w+$", "VIEWER"));
            add(UUID.randomUUID() + ":supervisor:service:ADMIN");
        }
        secret = settings.text("AETHER_CLUSTER_SECRET");
        if (secret.isBlank()) {
            throw new StartFailure("AETHER_CLUSTER_SECRET is empty. Give that secret a long random value");
        }
    }

    private void add(String entry) {
        var parts = Stream.of(entry.split(":", -1)).map(String::strip).toList();
        if (parts.getFirst().isEmpty()) {
            return;
        }
        var name = parts.size() > 1 ? parts.get(1) : "key-" + (entries.size() + 1);
        var roles = parts.size() > 2 ? parts.get(2) : "service";
        var role = parts.size() == 4 ? parts.get(3).toUpperCase(Locale.ROOT) : "";
        entries.put(parts.getFirst(), name + ":" + roles + ":" + (Set.of("ADMIN", "OPERATOR").contains(role) ? role : "VIEWER"));
    }

    /** Every key once, in Aether's format. */
    String list() {
        return entries.entrySet().stream().map(entry -> entry.getKey() + ":" + entry.getValue()).collect(Collectors.joining(";"));
    }

    /** The key with which the supervisor restores the applications. It is sent only to the loopback address. */
    String adminKey() {
        return entries.keySet().stream().filter(key -> entries.get(key).endsWith(":ADMIN")).findFirst().orElseThrow(() ->
                new StartFailure("AETHER_API_KEYS has no ADMIN key. A key without a role is a VIEWER, so write one as "
                        + "KEY:NAME:service:ADMIN"));
    }

    String secret() {
        return secret;
    }

    /** Proves to the other supervisors that a process has the cluster's secret, without which Aether cannot connect. */
    String sign(String id) {
        return HexFormat.of().formatHex(derive("slot " + id), 0, 16);
    }

    /** Returns 32 bytes that reveal nothing about the secret, or about those for another purpose. */
    byte[] derive(String purpose) {
        try {
            var mac = Mac.getInstance("HmacSHA256");
            mac.init(new SecretKeySpec(secret.getBytes(StandardCharsets.UTF_8), mac.getAlgorithm()));
            return mac.doFinal(purpose.getBytes(StandardCharsets.UTF_8));
        } catch (GeneralSecurityException error) {
            throw new IllegalStateException(error);
        }
    }
}
