package aetherinfra.supervisor;

import module java.base;

/**
 * The slots' IP addresses. Each name is resolved in the background, and keeps its last address while DNS fails.
 *
 * <p>Aether gets addresses instead of names, because a process never outlives its address. It then needs no DNS at all.
 */
final class Addresses {
    /** The result of the last lookup of a name, and the address of the last one that has succeeded. */
    private record Lookup(boolean hasFailed, String address) {}

    private static final Lookup PENDING = new Lookup(false, "");

    private final Map<Slot, Lookup> lookups = new ConcurrentHashMap<>();
    private final Slot own;

    Addresses(Slot own) {
        this.own = own;
    }

    /** The last known address of a slot; empty if it has never had one. */
    String of(Slot slot) {
        if (lookups.putIfAbsent(slot, PENDING) == null) {
            Thread.ofPlatform().daemon().name("resolve " + slot.name()).start(() -> follow(slot));
        }
        return lookups.get(slot).address();
    }

    /** Whether a slot has no name. This node's own name shows that the name server works. */
    boolean isUnregistered(Slot slot) {
        var ownLookup = lookups.getOrDefault(own, PENDING);
        return lookups.getOrDefault(slot, PENDING).hasFailed() && ownLookup != PENDING && !ownLookup.hasFailed();
    }

    /** Whether no name resolves. A single name is also missing while its node is down. */
    boolean isDnsFailing() {
        return !of(own).isEmpty() && lookups.values().stream().allMatch(Lookup::hasFailed);
    }

    private void follow(Slot slot) {
        while (true) {
            try {
                lookups.put(slot, new Lookup(false, InetAddress.getByName(slot.host()).getHostAddress()));
            } catch (UnknownHostException _) {
                lookups.put(slot, new Lookup(true, lookups.get(slot).address()));
            }
            Clock.sleep(2);
        }
    }
}
