package repairs.web;

import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.pragmatica.aether.http.security.JwksKeyStore;
import org.pragmatica.aether.http.security.SecurityError;
import org.pragmatica.lang.Result;

/** Fetches the identity provider's keys in the background. Aether fetches them on a request's event loop, without a timeout. */
public final class SigningKeys {
    private static final long TIMEOUT_SECONDS = 10;
    /** The minimum time between fetches, because anybody can trigger a fetch with a token that names an unknown key. */
    private static final long PAUSE_MILLIS = 10_000;
    private static final long PAUSE_WITHOUT_KEYS_MILLIS = 1_000;
    private static final Semaphore UNKNOWN_KEYS = new Semaphore(0);

    /** A copy of Aether's keys, because Aether empties its own map during a refresh. */
    private static volatile Map<String, ?> keys;

    /** Makes the first attempt synchronously, so the node opens no port before that attempt has ended. */
    static void start(JwksKeyStore store) {
        fetch(store);
        Thread.startVirtualThread(() -> keepFresh(store));
    }

    public static Result<?> find(JwksKeyStore store, String id, String algorithm) {
        Object key = keys.get(id);
        if (key != null) {
            return Result.success(key);
        }
        UNKNOWN_KEYS.release();
        return Result.failure(new SecurityError.KeyNotFound("Unknown signing key"));
    }

    /** Sends a request with an overall timeout. HttpRequest's own timeout would not cover the response's body. */
    public static HttpResponse<?> send(HttpClient client, HttpRequest request, HttpResponse.BodyHandler<?> handler) throws Exception {
        var response = client.sendAsync(request, handler);
        try {
            return response.get(TIMEOUT_SECONDS, TimeUnit.SECONDS);
        } catch (TimeoutException _) {
            response.cancel(true);
            throw new TimeoutException("no response within " + TIMEOUT_SECONDS + " s");
        }
    }

    private static void keepFresh(JwksKeyStore store) {
        try {
            while (true) {
                Thread.sleep(keys.isEmpty() ? PAUSE_WITHOUT_KEYS_MILLIS : PAUSE_MILLIS);
                long untilExpiry = store.lastFetchTime.get() + store.cacheTtlMs - System.currentTimeMillis();
                UNKNOWN_KEYS.tryAcquire(untilExpiry, TimeUnit.MILLISECONDS);
                UNKNOWN_KEYS.drainPermits();
                fetch(store);
            }
        } catch (InterruptedException _) {
            // Nothing interrupts this thread.
        }
    }

    /** After a failure, Aether logs a warning and keeps its keys. */
    private static void fetch(JwksKeyStore store) {
        store.fetchAndCacheKeys();
        keys = new HashMap<>(store.keyCache);
    }
}
