package busy;

import org.pragmatica.aether.slice.annotation.Slice;
import org.pragmatica.lang.Promise;

/// Does the same arithmetic for every request, and reports the node that did it.
@Slice public interface Busy {
    int ROUNDS = 10_000_000;

    record Request() {}

    /// The checksum keeps the compiler from removing the work.
    record Response(String node, long checksum) {}

    Promise<Response> work(Request request);

    static Busy busy() {
        var node = System.getenv().getOrDefault("NODE_ID", "worker");
        return _ -> {
            var value = System.nanoTime();
            for (var round = 0; round < ROUNDS; round++) {
                value = (value ^ value >>> 29) * 0x5DEECE66DL + round;
            }
            return Promise.success(new Response(node, value));
        };
    }
}
