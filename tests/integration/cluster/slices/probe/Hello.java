package demo;

import org.pragmatica.lang.Promise;

public interface Hello {
    record Request(String name) {}
    record Greeting(String message) {}

    Promise<Greeting> greet(Request request);

    static Hello hello() {
        return request -> {
            System.out.println("handling a request of " + request.name() + " s");
            if (request.name().equals("0")) return Promise.success(new Greeting("BUILD"));
            Promise<Greeting> response = Promise.promise();
            Thread.startVirtualThread(() -> {
                java.util.concurrent.locks.LockSupport.parkNanos(Long.parseLong(request.name()) * 1_000_000_000);
                response.succeed(new Greeting("BUILD"));
            });
            return response;
        };
    }
}
