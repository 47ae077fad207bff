package example.work;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.pragmatica.aether.slice.annotation.Slice;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.utils.Causes;

/// `GET /do/KIND-N` does one kind of work for about N ms, and any other name does none.
@Slice
public interface Work {
    record Nothing() {}

    record Identity(String version) {}

    record Task(String task) {}

    record Upload(String text) {}

    record Outcome(String text) {}

    Promise<Identity> identify(Nothing request);

    Promise<Outcome> perform(Task request);

    Promise<Outcome> upload(Upload request);

    static Work work() {
        return new Worker();
    }

    final class Worker implements Work {
        private static final Outcome DONE = new Outcome("done");
        private final Executor connections = Executors.newFixedThreadPool(4, Thread.ofPlatform().daemon().factory());

        @Override
        public Promise<Identity> identify(Nothing request) {
            return Promise.success(new Identity("1.0.0"));
        }

        @Override
        public Promise<Outcome> upload(Upload request) {
            return Promise.success(new Outcome("got " + request.text().length()));
        }

        @Override
        public Promise<Outcome> perform(Task request) {
            var words = request.task().split("-");
            long millis = words.length > 1 ? Long.parseLong(words[1]) : 0;
            return switch (words[0]) {
                case "inline" -> Promise.success(compute(millis));
                case "promise" -> computeLater(millis);
                case "fetch" -> respondAfter(100).flatMap(_ -> computeLater(millis));
                case "pool" -> query(millis);
                case "cache" -> ThreadLocalRandom.current().nextBoolean() ? Promise.success(DONE) : query(millis);
                case "wait" -> respondAfter(millis);
                case "block" -> Promise.success(block(millis));
                case "jobs" -> Promise.success(startJobs(millis));
                case "large" -> Promise.success(new Outcome("x".repeat(32 << 20)));
                case "error" -> Causes.cause("the task has failed").promise();
                case "never" -> hang();
                default -> Promise.success(DONE);
            };
        }

        private Promise<Outcome> query(long millis) {
            Promise<Outcome> response = Promise.promise();
            connections.execute(() -> response.succeed(block(millis)));
            return response;
        }

        private static Promise<Outcome> computeLater(long millis) {
            return Promise.<Outcome>promise().async(response -> response.succeed(compute(millis)));
        }

        private static Promise<Outcome> respondAfter(long millis) {
            Promise<Outcome> response = Promise.promise();
            CompletableFuture.delayedExecutor(millis, TimeUnit.MILLISECONDS).execute(() -> response.succeed(DONE));
            return response;
        }

        private static Promise<Outcome> hang() {
            System.out.println("A request hangs");
            return Promise.promise();
        }

        private static Outcome block(long millis) {
            LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(millis));
            return DONE;
        }

        private static Outcome startJobs(long millis) {
            long end = System.currentTimeMillis() + millis;
            for (int i = 0; i < 8; i++) {
                Thread.startVirtualThread(() -> {
                    while (System.currentTimeMillis() < end) {
                        compute(1);
                    }
                });
            }
            return DONE;
        }

        private static Outcome compute(long millis) {
            long value = System.nanoTime();
            for (int i = 0; i < millis; i++) {
                value = shuffle(value);
            }
            return new Outcome(Long.toString(value));
        }

        private static long shuffle(long value) {
            for (int i = 0; i < 450_000; i++) {
                value ^= value << 13;
                value ^= value >>> 7;
                value ^= value << 17;
            }
            return value;
        }
    }
}
