package demo;

import org.pragmatica.aether.slice.annotation.Slice;
import org.pragmatica.lang.Promise;

/// An application that greets.
@Slice public interface Hello {
    record Request(String name) {}

    record Greeting(String message) {}

    Promise<Greeting> greet(Request request);

    static Hello hello() {
        return request -> Promise.success(new Greeting("Hello, " + request.name() + "!"));
    }
}
