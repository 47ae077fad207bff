package example.ping;

import org.pragmatica.aether.slice.annotation.Slice;
import org.pragmatica.lang.Promise;

/// Responds with the name and the version that Maven has built it with.
@Slice
public interface Ping {
    record Request() {}

    record Identity(String application, String version) {}

    Promise<Identity> identify(Request request);

    static Ping ping() {
        var identity = new Identity("${project.artifactId}", "${project.version}");
        if (identity.version().equals("0.0.0")) {
            throw new IllegalStateException("this version cannot start");
        }
        return _ -> Promise.success(identity);
    }
}
