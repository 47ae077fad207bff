package repairs;

import java.io.IOException;
import java.net.URLClassLoader;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;

/** Lets requests in progress finish their calls. Aether stops all slices of a version together, and forgets them at once. */
public final class StoppedSlices {
    private static final int GRACE_SECONDS = protocol.Protocol.REQUEST_GRACE_SECONDS;
    private static final Executor LATER = CompletableFuture.delayedExecutor(GRACE_SECONDS, TimeUnit.SECONDS, Thread::startVirtualThread);
    /** A slice that resumes gets a new bridge, which equals its old one. */
    private static final Set<Object> BRIDGES = Collections.synchronizedSet(Collections.newSetFromMap(new IdentityHashMap<>()));

    public static boolean contains(Object bridge) {
        return BRIDGES.contains(bridge);
    }

    /** Removes a slice's bridge after the grace period, unless the slice has started again by then. */
    public static Object removeLater(Map<Object, Object> bridges, Object key) {
        Object stopped = bridges.get(key);
        if (stopped != null) {
            BRIDGES.add(stopped);
            LATER.execute(() -> {
                bridges.computeIfPresent(key, (_, current) -> current == stopped ? null : current);
                BRIDGES.remove(stopped);
            });
        }
        return stopped;
    }

    /** A request may still need a class that the slice has not used before. */
    public static void closeLater(URLClassLoader loader) {
        LATER.execute(() -> {
            try {
                loader.close();
            } catch (IOException error) {
                error.printStackTrace();
            }
        });
    }
}
