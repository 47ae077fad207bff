package repairs;

import io.netty.channel.Channel;
import io.netty.resolver.SimpleNameResolver;
import java.net.InetSocketAddress;
import org.pragmatica.lang.Promise;
import org.pragmatica.swim.NettySwimTransport;
import org.pragmatica.swim.SwimError;
import org.pragmatica.swim.SwimMessage;

/**
 * Sends the failure detector's probes and responses on its own threads. Neither the DNS lookup nor the send blocks.
 *
 * <p>Aether starts a virtual thread for each message, which waits behind the requests. The peers then drop a busy node.
 */
public final class Probes {
    public static Promise<?> send(NettySwimTransport transport, Channel channel, InetSocketAddress target, SwimMessage message) {
        Promise<?> sent = Promise.promise();
        try {
            if (!target.isUnresolved()) {
                transport.doSend(channel, target, message);
                return Promise.unitPromise();
            }
            SimpleNameResolver resolver = transport.nettyResolver.get().unwrap();
            resolver.resolve(target.getHostString())
                .addListener(address -> transport.completeResolution(address, channel, target, message, sent));
            return sent;
        } catch (RuntimeException error) {
            // An exception would cancel the detector's periodic task.
            return sent.fail(new SwimError.TransportFailure(error));
        }
    }
}
