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

/** Keeps a stopped slice callable for the requests in progress. Aether stops and forgets all slices of a version at once. */
public final class StoppedSlices {
    private static final int GRACE_SECONDS = protocol.Protocol.REQUEST_GRACE_SECONDS;
    private static final Executor LATER = CompletableFuture.delayedExecutor(GRACE_SECONDS, TimeUnit.SECONDS, Thread::startVirtualThread);
    /** The bridges of the stopped slices. They are compared by identity, because a restarted slice gets an equal bridge. */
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

    /** Closes a class loader after the grace period, because a request in progress may still need to load a class. */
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
