package shop.prices;

import org.pragmatica.aether.slice.Scheduled;
import org.pragmatica.aether.slice.Subscriber;
import org.pragmatica.aether.slice.annotation.ResourceQualifier;
import org.pragmatica.aether.slice.annotation.Slice;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.Unit;

/// Is called by `Counter`, subscribes to its events, and has a schedule. The tests replace the name of the build.
@Slice public interface Prices {
    @ResourceQualifier(type = Subscriber.class, config = "sales") @interface Sales {}
    @ResourceQualifier(type = Scheduled.class, config = "scheduling.tick") @interface Regularly {}

    record Sale(String id, String build) {}

    Promise<Sale> quote(Sale sale);

    @Sales Promise<Unit> book(Sale sale);

    @Regularly Promise<Unit> tick();

    static Prices prices() {
        var build = "NAME OF THE BUILD".strip();
        return new Prices() {
            public Promise<Sale> quote(Sale sale) {
                return Promise.success(new Sale(sale.id(), build));
            }

            public Promise<Unit> book(Sale sale) {
                System.out.println("booked " + sale.id() + " from " + sale.build() + " in " + build);
                return Promise.unitPromise();
            }

            public Promise<Unit> tick() {
                System.out.println("tick " + build);
                return Promise.unitPromise();
            }
        };
    }
}
