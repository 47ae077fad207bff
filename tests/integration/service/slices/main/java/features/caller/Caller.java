package features.caller;

import demo.Hello;
import org.pragmatica.aether.slice.annotation.Slice;
import org.pragmatica.lang.Promise;

/// Calls a slice that slice-deps.properties does not list.
@Slice public interface Caller {
    record Text(String text) {}

    Promise<Text> run(Text request);

    static Caller caller(Hello hello) {
        return Promise::success;
    }
}
