package demo;

import org.pragmatica.lang.Promise;

public interface Hello {
    record Request(String name) {}
    record Greeting(String message) {}

    Promise<Greeting> greet(Request request);

    static Hello hello() {
        return request -> Promise.success(new Greeting("BUILD"));
    }
}
