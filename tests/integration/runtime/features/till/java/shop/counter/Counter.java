package shop.counter;

import java.util.concurrent.locks.LockSupport;
import org.pragmatica.aether.slice.Publisher;
import org.pragmatica.aether.slice.annotation.ResourceQualifier;
import org.pragmatica.aether.slice.annotation.Slice;
import org.pragmatica.lang.Promise;
import shop.prices.Prices;

/// Works for some time, calls `Prices`, and publishes an event. The build `broken` cannot start.
@Slice public interface Counter {
    @ResourceQualifier(type = Publisher.class, config = "sales") @interface Sales {}

    record Order(Long milliseconds, String id) {}
    record Receipt(String builds) {}

    Promise<Receipt> sell(Order order);

    static Counter counter(Prices prices, @Sales Publisher<Prices.Sale> sales) {
        var build = "NAME OF THE BUILD".strip();
        if (build.equals("broken")) {
            throw new IllegalStateException("this build is broken");
        }
        return order -> {
            var sale = new Prices.Sale(order.id(), build);
            return Promise.async(() -> LockSupport.parkNanos(order.milliseconds() * 1_000_000))
                    .flatMap(_ -> prices.quote(sale))
                    .flatMap(quote -> sales.publish(sale).map(_ -> new Receipt(build + " " + quote.build())));
        };
    }
}
