package shop.mailer;

import org.pragmatica.aether.slice.Subscriber;
import org.pragmatica.aether.slice.annotation.ResourceQualifier;
import org.pragmatica.aether.slice.annotation.Slice;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.Unit;
import shop.shared.Placed;

/// The template of each subscriber, whose name replaces this one's.
@Slice public interface Mailer {
    @ResourceQualifier(type = Subscriber.class, config = "orders") @interface Shared {}
    @ResourceQualifier(type = Subscriber.class, config = "own") @interface Own {}

    @Shared Promise<Unit> receive(Placed order);

    @Own Promise<Unit> receiveOwn(Placed order);

    static Mailer mailer() {
        Placed.waitAtGate("mailer");
        return new Mailer() {
            public Promise<Unit> receive(Placed order) {
                return order.receive("mailer");
            }

            public Promise<Unit> receiveOwn(Placed order) {
                return order.receive("mailer");
            }
        };
    }
}
