package repairs;

import io.netty.handler.codec.quic.QuicCodecBuilder;
import io.netty.handler.codec.quic.QuicSslContext;
import io.netty.handler.codec.quic.QuicSslContextBuilder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.HexFormat;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Connects only nodes that have the same secret. Aether accepts any process that offers its publicly known protocol name.
 *
 * <p>The name of the protocol (ALPN) is derived from the secret, so the TLS handshake fails before any message is read.
 */
public final class ClusterPort {
    private static final String PUBLIC_PROTOCOL = "aether-cluster/1";
    /** While this file exists, new connections may also use the public protocol: see guard-port.sh. */
    private static final Path OPEN = Path.of(System.getProperty("aether-infra.open-port", "/tmp/health/open-port"));
    /** A node without a secret, as under `dev`, uses this random secret, so that no other process can connect. */
    private static final String UNKNOWN_SECRET = UUID.randomUUID().toString();
    private static final Map<QuicSslContext, QuicSslContext> OPEN_CONTEXTS = new ConcurrentHashMap<>();

    public static QuicSslContext buildContext(QuicSslContextBuilder builder) throws NoSuchAlgorithmException {
        String protocol = deriveProtocol();
        QuicSslContext closed = builder.applicationProtocols(protocol).build();
        OPEN_CONTEXTS.put(closed, builder.applicationProtocols(protocol, PUBLIC_PROTOCOL).build());
        return closed;
    }

    /** Chooses the context for each connection, so the port opens and closes without a restart. */
    public static QuicCodecBuilder useContext(QuicCodecBuilder builder, QuicSslContext closed) {
        QuicSslContext open = OPEN_CONTEXTS.getOrDefault(closed, closed);
        return builder.sslEngineProvider(connection -> (Files.exists(OPEN) ? open : closed).newEngine(connection.alloc()));
    }

    private static String deriveProtocol() throws NoSuchAlgorithmException {
        String secret = System.getenv().getOrDefault("AETHER_CLUSTER_SECRET", "");
        String text = "cluster port " + (secret.isEmpty() ? UNKNOWN_SECRET : secret);
        byte[] digest = MessageDigest.getInstance("SHA-256").digest(text.getBytes(StandardCharsets.UTF_8));
        return "aether-infra/" + HexFormat.of().formatHex(digest);
    }
}
