package club.sample;

import club.shared.Placed;
import java.io.File;
import java.util.List;
import java.util.concurrent.locks.LockSupport;
import org.pragmatica.aether.slice.*;
import org.pragmatica.lang.Functions.Fn1;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.Unit;
import org.pragmatica.lang.type.TypeToken;
import org.pragmatica.lang.utils.Causes;
import org.pragmatica.serialization.SliceCodec;

/** A slice that uses the node as the SDK's generated code does. `event_slices.py` replaces the strings in capitals. */
public final class ClubFactory {
    private static final TypeToken<Placed> PLACED = TypeToken.typeToken(Placed.class);

    record Instance(Publisher<Placed> events, Fn1<Promise<Placed>, Placed> callee) implements Slice, Club {
        public List<SliceMethod<?, ?>> methods() {
            return List.of(
                new SliceMethod<>(new MethodName("find"), Promise::<Placed>success, PLACED, PLACED),
                new SliceMethod<>(new MethodName("handle"), this::handle, TypeToken.typeToken(Unit.class), PLACED));
        }

        public SliceCodec codec(SliceCodec parent) {
            var placed = new SliceCodec.TypeCodec<Placed>(
                Placed.class,
                SliceCodec.deterministicTag("club.shared.Placed"),
                (codec, buffer, value) -> codec.write(buffer, value.id().equals("uncoded") ? new Object() : value.id()),
                (codec, buffer) -> new Placed((String) codec.read(buffer)));
            return SliceCodec.sliceCodec(parent, List.of(placed));
        }

        public Promise<Placed> place(Placed order) {
            return events.publish(order).map(_ -> order);
        }

        private Promise<Unit> handle(Placed event) {
            return callee.apply(event).flatMap(_ -> {
                System.out.println(String.join(" ", "received by", "NAME", event.id(), "VERSION"));
                return event.id().equals("fail") ? Causes.cause("out of stock").promise() : Promise.unitPromise();
            });
        }
    }

    @SuppressWarnings("unchecked")
    public static Promise<Slice> clubSlice(Aspect<Club> aspect, SliceCreationContext context) {
        String called = "CALLED";
        Fn1<Promise<Placed>, Placed> callee =
            called.isEmpty() ? Promise::success : context.invoker().methodHandle(called, "find", PLACED, PLACED).unwrap()::invoke;
        return passGate()
            .flatMap(_ -> context.resources().provide(Publisher.class, "messaging.placed", ProvisioningContext.provisioningContext()))
            .map(events -> new Instance(events, callee));
    }

    /** A test delays the start for as long as a file exists. */
    private static Promise<Unit> passGate() {
        return Promise.promise(passed -> {
            while (new File("GATE").exists()) {
                LockSupport.parkNanos(50_000_000);
            }
            passed.succeed(Unit.unit());
        });
    }
}
