package repairs.service;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import org.pragmatica.lang.Promise;

/** Lets the next slice or migration retry a failed connection. Aether caches a datasource's failure until the node restarts. */
public final class Datasources {
    public static Object findResource(Map<Object, Object> cache, Object key, Function<Object, Object> create) {
        Object value = cache.computeIfAbsent(key, create);
        if (!(value instanceof Promise<?> resource)) {
            return value;
        }
        return resource.withResult(result -> {
            if (result.isFailure()) {
                cache.remove(key, resource);
            }
        });
    }

    public static Object findConnector(ConcurrentHashMap<Object, Object> cache, Object key, Function<Object, Object> create) {
        return findResource(cache, key, create);
    }
}
