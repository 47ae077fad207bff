package repairs;

import io.netty.bootstrap.AbstractBootstrap;
import io.netty.channel.ChannelHandler;
import io.netty.channel.ChannelOption;
import io.netty.handler.codec.quic.QuicCodecBuilder;
import org.pragmatica.dht.DHTClient;
import org.pragmatica.dht.DistributedDHTClient;
import org.pragmatica.lang.Option;
import org.pragmatica.lang.Promise;

/** Lets large JARs pass between nodes. They travel in chunks of 64 KiB, on the QUIC stream that also carries the votes. */
public final class Transfers {
    private static final int RECEIVE_BUFFER_BYTES = 4 << 20;
    private static final int SMALLEST_WINDOW_PACKETS = 2;

    /** Aether downloads each chunk from every replica. The key is the hash of the content, so the own copy is as good. */
    public static Promise<Option<byte[]>> readChunk(DHTClient client, byte[] key) {
        Promise<Option<byte[]>> own = ((DistributedDHTClient) client).node().getLocal(key);
        return own.flatMap(chunk -> chunk.isEmpty() ? client.get(key) : own);
    }

    /** A transfer overflows the default buffer. Linux limits this request to `net.core.rmem_max`, and then doubles it. */
    public static AbstractBootstrap configureSocket(AbstractBootstrap socket, ChannelHandler handler) {
        return socket.option(ChannelOption.SO_RCVBUF, RECEIVE_BUFFER_BYTES).handler(handler);
    }

    /** A connection stalls for seconds once lost packets have shrunk its congestion window below the initial size. */
    public static ChannelHandler buildCodec(QuicCodecBuilder builder) {
        return builder.initialCongestionWindowPackets(SMALLEST_WINDOW_PACKETS).build();
    }

    /** Aether's queue drops its 101st message, even a vote. Messages wait in Netty's instead, which StallTimeout limits. */
    public static boolean acceptsMessage(Object stream) {
        return true;
    }

    /** Every stored JAR would enter that queue whenever a node leaves. The supervisors upload what their nodes lack. */
    public static boolean skipsRebalancing(Object config) {
        return true;
    }
}
