package shop.tools;

import java.sql.SQLException;
import org.pragmatica.aether.slice.annotation.Slice;
import org.pragmatica.lang.Cause;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.utils.Causes;

/// Echoes a parameter, and fails in each way that a handler can. No client may ever see the word "confidential".
@Slice public interface Tools {
    record Text(String text) {}

    record Invalid(String message) implements Cause {}
    record Missing(String message) implements Cause {}
    record Taken(String message) implements Cause {}
    record Gone(String message) implements Cause {}
    record Stale(String message) implements Cause {}

    Promise<Text> echo(Text request);
    Promise<Text> fail(Text request);

    static Tools tools() {
        return new Tools() {
            public Promise<Text> echo(Text request) {
                return Promise.success(request);
            }

            public Promise<Text> fail(Text request) {
                return switch (request.text()) {
                    case "400" -> new Invalid("the name is empty").promise();
                    case "404" -> new Missing("no such item").promise();
                    case "409" -> new Taken("the name is taken").promise();
                    case "410" -> new Gone("sold out").promise();
                    case "412" -> new Stale("changed meanwhile").promise();
                    case "500" -> Causes.cause("try again tomorrow").promise();
                    case "database" -> Promise.lift(Causes::fromThrowable, () -> {
                        throw new SQLException("confidential host");
                    });
                    case "map" -> query().map(_ -> crash());
                    case "flat-map" -> query().flatMap(_ -> echo(crash()));
                    case "no-promise" -> query().flatMap(_ -> null);
                    case "all" -> Promise.all(query(), query()).map((_, _) -> crash());
                    case "task" -> Promise.promise(promise -> promise.succeed(crash()));
                    case "null" -> null;
                    case "error" -> throw new NoClassDefFoundError("confidential class");
                    default -> echo(crash());
                };
            }

            private Promise<Text> query() {
                return Promise.lift(Causes::fromThrowable, () -> {
                    Thread.sleep(20);
                    return new Text("row");
                });
            }

            private Text crash() {
                throw new IllegalStateException("confidential bug");
            }
        };
    }
}
