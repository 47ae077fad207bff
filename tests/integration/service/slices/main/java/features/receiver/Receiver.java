package features.receiver;

import org.pragmatica.aether.slice.Subscriber;
import org.pragmatica.aether.slice.annotation.ResourceQualifier;
import org.pragmatica.aether.slice.annotation.Slice;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.Unit;

/// Receives the calls and events of `Gateway`.
@Slice public interface Receiver {
    @ResourceQualifier(type = Subscriber.class, config = "messaging.events") @interface Events {}

    record Message(String text) {}

    Promise<Message> measure(Message message);

    @Events Promise<Unit> receive(Message message);

    static Receiver receiver() {
        return new Receiver() {
            public Promise<Message> measure(Message message) {
                return Promise.success(new Message(String.valueOf(message.text().length())));
            }

            public Promise<Unit> receive(Message message) {
                System.out.println("received the event " + message.text());
                return Promise.unitPromise();
            }
        };
    }
}
