package shop.orders;

import com.fasterxml.jackson.databind.ObjectMapper;
import com.google.common.collect.ImmutableMap;
import org.pragmatica.aether.slice.Publisher;
import org.pragmatica.aether.slice.annotation.ResourceQualifier;
import org.pragmatica.aether.slice.annotation.Slice;
import org.pragmatica.lang.Promise;
import shop.store.Store;

/// Writes an order as JSON, passes it to the other slice, and publishes an event.
@Slice public interface Orders {
    @ResourceQualifier(type = Publisher.class, config = "orders") @interface Events {}

    record Order(String number) {}

    record Confirmation(String version, String invoice) {}

    Promise<Confirmation> place(Order request);

    static Orders orders(Store store, @Events Publisher<Store.Placed> events) {
        if ("is broken: 0".endsWith("1")) {
            throw new IllegalStateException("This release is broken");
        }
        var mapper = new ObjectMapper();
        return request -> {
            var document = mapper.valueToTree(ImmutableMap.of("number", request.number())).toString();
            return store.save(new Store.Row(request.number(), document, "@VERSION@"))
                        .flatMap(saved -> events.publish(new Store.Placed(request.number(), "@VERSION@")).map(_ -> saved))
                        .map(saved -> new Confirmation("@VERSION@", saved.invoice()));
        };
    }
}
