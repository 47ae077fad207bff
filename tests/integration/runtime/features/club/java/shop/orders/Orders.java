package shop.orders;

import org.pragmatica.aether.slice.Publisher;
import org.pragmatica.aether.slice.annotation.ResourceQualifier;
import org.pragmatica.aether.slice.annotation.Slice;
import org.pragmatica.lang.Promise;
import shop.shared.Placed;

/// Publishes to a topic of `aether.toml`, or to one that only the JARs name.
@Slice public interface Orders {
    @ResourceQualifier(type = Publisher.class, config = "orders") @interface Shared {}
    @ResourceQualifier(type = Publisher.class, config = "own") @interface Own {}

    record Order(String topic, String id) {}

    Promise<Order> place(Order order);

    static Orders orders(@Shared Publisher<Placed> shared, @Own Publisher<Placed> own) {
        return order -> (order.topic().equals("own") ? own : shared).publish(new Placed(order.id())).map(_ -> order);
    }
}
