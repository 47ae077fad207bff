package repairs;

import org.pragmatica.aether.metrics.observability.ObservabilityRegistry;
import org.pragmatica.dht.storage.MemoryStorageEngine;
import org.pragmatica.lang.Promise;
import org.pragmatica.storage.BlockId;
import org.pragmatica.storage.DefaultStorageInstance;
import org.pragmatica.storage.StorageTier;

/** Keeps each uploaded chunk of a JAR in the heap only once, and reports the total size. Aether never frees a chunk. */
public final class StoredJars {
    private static volatile MemoryStorageEngine replica;

    /**
     * Skips the cache of the node's own uploads, which by default is the only storage tier above the node's replica, and is
     * in the same heap. That cache evicts nothing, and once it holds 256 MiB, every upload hangs.
     */
    public static Promise<?> skipCache(DefaultStorageInstance storage, BlockId id, byte[] chunk, StorageTier replicated) {
        return storage.tiers.size() == 2 ? Promise.unitPromise() : storage.promoteToCacheTiers(id, chunk, replicated);
    }

    public static MemoryStorageEngine createReplica() {
        replica = MemoryStorageEngine.memoryStorageEngine();
        return replica;
    }

    /** Adds the gauge from which the supervisor computes how much of the heap is in use: see measure-heap.sh. */
    public static String scrape(ObservabilityRegistry metrics) {
        long bytes = replica.data.values().stream().mapToLong(entry -> entry.value().length).sum();
        return metrics.scrape() + "# TYPE aether_infra_stored_bytes gauge\naether_infra_stored_bytes " + bytes + "\n";
    }
}
