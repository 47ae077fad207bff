package shop.journal;

import java.util.stream.Collectors;
import org.pragmatica.aether.resource.Mutator;
import org.pragmatica.aether.resource.entity.DurableEntity;
import org.pragmatica.aether.slice.Publisher;
import org.pragmatica.aether.slice.Scheduled;
import org.pragmatica.aether.slice.StreamAccess;
import org.pragmatica.aether.slice.Subscriber;
import org.pragmatica.aether.slice.annotation.ResourceQualifier;
import org.pragmatica.aether.slice.annotation.Slice;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.Unit;

/// Writes records to a stream, a durable topic and an entity, reads them back, and logs two schedules.
@Slice public interface Journal {
    @ResourceQualifier(type = StreamAccess.class, config = "streams.journal") @interface Log {}
    @ResourceQualifier(type = Publisher.class, config = "receipts") @interface Receipts {}
    @ResourceQualifier(type = Subscriber.class, config = "receipts") @interface OnReceipt {}
    @ResourceQualifier(type = DurableEntity.class, config = "entities.notes") @interface Notes {}
    @ResourceQualifier(type = Scheduled.class, config = "scheduling.single") @interface OnOneNode {}
    @ResourceQualifier(type = Scheduled.class, config = "scheduling.all") @interface OnAllNodes {}
    @ResourceQualifier(type = Scheduled.class, config = "scheduling.cron") @interface EachMinute {}

    record Entry(String store, String id) {}

    record Keep() implements Mutator<Entry> {
        public Entry apply(Entry entry) {
            return entry;
        }
    }

    Promise<Entry> write(Entry entry);

    /// For the stream, returns a page of ids from the given offset. For the entity, returns the id if it exists.
    Promise<Entry> read(Entry entry);

    @OnReceipt Promise<Unit> receive(Entry entry);

    @OnOneNode Promise<Unit> single();

    @OnAllNodes Promise<Unit> all();

    @EachMinute Promise<Unit> cron();

    static Journal journal(@Log StreamAccess<Entry> log, @Receipts Publisher<Entry> receipts, @Notes DurableEntity<String, Entry, Keep> notes) {
        return new Journal() {
            public Promise<Entry> write(Entry entry) {
                return switch (entry.store()) {
                    case "stream" -> log.publish(entry).map(_ -> entry);
                    case "topic" -> receipts.publish(entry).map(_ -> entry);
                    default -> notes.create(entry.id(), entry);
                };
            }

            public Promise<Entry> read(Entry entry) {
                if (entry.store().equals("stream")) {
                    return log.fetch(0, Long.parseLong(entry.id()), 10_000)
                            .map(page -> new Entry("stream", page.stream().map(each -> each.payload().id()).collect(Collectors.joining(" "))));
                }
                return notes.get(entry.id()).map(found -> found.or(new Entry("entity", "")));
            }

            public Promise<Unit> receive(Entry entry) {
                return print("receipt " + entry.id());
            }

            public Promise<Unit> single() {
                return print("fired single " + System.currentTimeMillis());
            }

            public Promise<Unit> all() {
                return print("fired all " + System.currentTimeMillis());
            }

            public Promise<Unit> cron() {
                return print("fired cron " + System.currentTimeMillis());
            }

            private Promise<Unit> print(String line) {
                System.out.println(line);
                return Promise.unitPromise();
            }
        };
    }
}
