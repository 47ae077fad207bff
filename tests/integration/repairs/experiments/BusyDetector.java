import io.netty.buffer.ByteBuf;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.pragmatica.consensus.NodeId;
import org.pragmatica.lang.Promise;
import org.pragmatica.serialization.Deserializer;
import org.pragmatica.serialization.Serializer;
import org.pragmatica.swim.NettySwimTransport;
import org.pragmatica.swim.SwimMessage;

/** The failure detector sends to an address and to a name while a request computes on the only carrier thread. */
final class BusyDetector implements Callable<Map<String, Number>>, Serializer, Deserializer {
    private static final int PORT = 8190;
    private static final SwimMessage PING = SwimMessage.Ping.ping(new NodeId("a"), 1, List.of());
    private volatile boolean isBusy = true;

    public Map<String, Number> call() throws Exception {
        var address = new InetSocketAddress("127.0.0.1", PORT);
        var targets = List.of(address, InetSocketAddress.createUnresolved("localhost", PORT));
        var missing = new CountDownLatch(targets.size());
        var transport = NettySwimTransport.nettySwimTransport(this, this).unwrap();
        transport.start(PORT, (_, _) -> missing.countDown()).await().unwrap();

        occupyCarrier();
        targets.forEach(target -> transport.send(target, PING));
        missing.await(5, TimeUnit.SECONDS);
        long delayed = missing.getCount();
        isBusy = false;
        missing.await(5, TimeUnit.SECONDS);

        boolean reportsError = transport.send(address, null).await().isFailure();
        return Map.of("delayed", delayed, "lost", missing.getCount(), "reported_errors", reportsError ? 1 : 0);
    }

    private void occupyCarrier() throws InterruptedException {
        var started = new CountDownLatch(1);
        Promise.async(() -> {
            started.countDown();
            while (isBusy) {
                Thread.onSpinWait();
            }
        });
        started.await();
    }

    public <T> void write(ByteBuf buffer, T message) {
        buffer.writeLong(((SwimMessage.Ping) message).sequence());
    }

    @SuppressWarnings("unchecked")
    public <T> T read(ByteBuf buffer) {
        return (T) PING;
    }
}
