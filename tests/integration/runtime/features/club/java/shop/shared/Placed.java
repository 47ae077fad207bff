package shop.shared;

import java.nio.file.Files;
import java.nio.file.Path;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.Unit;
import org.pragmatica.lang.utils.Causes;

/// An event. Its id tells a subscriber to fail or to hang, as in `fail-mailer-1`.
public record Placed(String id) {
    public Promise<Unit> receive(String subscriber) {
        System.out.println("received by " + subscriber + " " + id);
        if (id.startsWith("hang-" + subscriber)) {
            return Promise.promise();
        }
        return id.startsWith("fail-" + subscriber) ? Causes.cause("out of stock").promise() : Promise.unitPromise();
    }

    /// Keeps a subscriber from loading while a file with its name is in the node's directory.
    public static void waitAtGate(String subscriber) {
        while (Files.exists(Path.of(subscriber + ".gate"))) {
            java.util.concurrent.locks.LockSupport.parkNanos(100_000_000);
        }
    }
}
