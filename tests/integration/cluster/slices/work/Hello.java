package demo;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.pragmatica.lang.Promise;

/// Replaces the demo's class. `GET /hello/KIND-N` does one kind of work for about N ms, and any other name does none.
public interface Hello {
    Executor CONNECTIONS = Executors.newFixedThreadPool(4, Thread.ofPlatform().daemon().factory());

    record Request(String name) {}

    record Greeting(String message) {}

    Promise<Greeting> greet(Request request);

    static Hello hello() {
        return request -> {
            var words = request.name().split("-");
            long millis = words.length > 1 ? Long.parseLong(words[1]) : 0;
            return switch (words[0]) {
                case "inline" -> Promise.success(compute(millis));
                case "promise" -> Promise.<Greeting>promise().async(response -> response.succeed(compute(millis)));
                case "pool" -> query(millis);
                case "wait" -> respondAfter(millis);
                case "block" -> Promise.success(block(millis));
                case "jobs" -> Promise.success(startJobs(millis));
                case "processors" -> Promise.success(new Greeting("" + Runtime.getRuntime().availableProcessors()));
                default -> Promise.success(new Greeting("Hello"));
            };
        };
    }

    private static Promise<Greeting> query(long millis) {
        Promise<Greeting> response = Promise.promise();
        CONNECTIONS.execute(() -> response.succeed(block(millis)));
        return response;
    }

    private static Promise<Greeting> respondAfter(long millis) {
        Promise<Greeting> response = Promise.promise();
        CompletableFuture.delayedExecutor(millis, TimeUnit.MILLISECONDS).execute(() -> response.succeed(new Greeting("Hello")));
        return response;
    }

    private static Greeting block(long millis) {
        LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(millis));
        return new Greeting("Hello");
    }

    private static Greeting startJobs(long millis) {
        long end = System.currentTimeMillis() + millis;
        for (int i = 0; i < 8; i++) {
            Thread.startVirtualThread(() -> {
                while (System.currentTimeMillis() < end) {
                    compute(1);
                }
            });
        }
        return new Greeting("Started");
    }

    private static Greeting compute(long millis) {
        long value = System.nanoTime();
        for (int i = 0; i < millis; i++) {
            value = shuffle(value);
        }
        return new Greeting(Long.toString(value));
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
