package features.outbound;

import org.pragmatica.aether.resource.http.Http;
import org.pragmatica.aether.resource.http.HttpClient;
import org.pragmatica.aether.slice.annotation.Slice;
import org.pragmatica.lang.Promise;

/// Needs Aether's HTTP client.
@Slice public interface Outbound {
    record Text(String text) {}

    Promise<Text> run(Text request);

    static Outbound outbound(@Http HttpClient client) {
        return Promise::success;
    }
}
