package features.gateway;

import features.receiver.Receiver;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import org.pragmatica.aether.slice.Publisher;
import org.pragmatica.aether.slice.annotation.ResourceQualifier;
import org.pragmatica.aether.slice.annotation.Slice;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.utils.Causes;

/// Has a route for each feature that needs no database.
@Slice public interface Gateway {
    @ResourceQualifier(type = Publisher.class, config = "messaging.events") @interface Events {}

    record Text(String text) {}

    Promise<Text> open(Text request);

    Promise<Text> restricted(Text request);

    Promise<Text> call(Text request);

    Promise<Text> publish(Text request);

    Promise<Text> fetch(Text request);

    static Gateway gateway(Receiver receiver, @Events Publisher<Receiver.Message> events) {
        return new Gateway() {
            public Promise<Text> open(Text request) {
                return Promise.success(request);
            }

            public Promise<Text> restricted(Text request) {
                return Promise.success(request);
            }

            public Promise<Text> call(Text request) {
                var message = new Receiver.Message("x".repeat(Integer.parseInt(request.text())));
                return receiver.measure(message).map(length -> new Text(length.text()));
            }

            public Promise<Text> publish(Text request) {
                return events.publish(new Receiver.Message(request.text())).map(_ -> request);
            }

            public Promise<Text> fetch(Text request) {
                return Promise.lift(Causes::fromThrowable, () -> {
                    try (var client = HttpClient.newHttpClient()) {
                        var outbound = HttpRequest.newBuilder(URI.create(request.text())).build();
                        return new Text(client.send(outbound, HttpResponse.BodyHandlers.ofString()).body());
                    }
                });
            }
        };
    }
}
