package aetherinfra.releases;

import java.util.concurrent.Callable;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.utils.Causes;

/// Runs work that may block, when Aether calls a hook on the thread of a connection or of the consensus.
final class Background {
    private Background() {}

    static <T> Promise<T> run(Callable<Promise<T>> work) {
        var started = Promise.<Promise<T>>promise();
        Thread.startVirtualThread(() -> {
            try {
                started.succeed(work.call());
            } catch (Exception error) {
                started.fail(Causes.cause(error.toString()));
            }
        });
        return started.flatMap(result -> result);
    }
}
