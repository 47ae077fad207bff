package repairs.service;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.MILLISECONDS;

import io.netty.channel.Channel;
import io.netty.channel.ChannelConfig;
import io.netty.channel.ChannelInitializer;
import io.netty.channel.EventLoopGroup;
import io.netty.channel.socket.nio.NioChannelOption;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.StandardSocketOptions;
import java.nio.ByteBuffer;
import java.util.TimeZone;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;
import jdk.net.ExtendedSocketOptions;
import org.pragmatica.lang.Cause;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.Result;
import org.pragmatica.postgres.PgProtocolStream;
import org.pragmatica.postgres.SqlError;
import org.pragmatica.postgres.message.Message;
import org.pragmatica.postgres.message.backend.BackendKeyData;
import org.pragmatica.postgres.message.backend.UnknownMessage;
import org.pragmatica.postgres.message.frontend.Terminate;
import org.pragmatica.postgres.net.netty.NettyConnectibleBuilder;
import org.pragmatica.postgres.net.netty.NettyPgProtocolStream;

/** One connection of Aether's own driver, with TLS, and with a deadline for each response. */
public final class Wire extends NettyPgProtocolStream {
    /** How long a server may take to respond to a connection check or a cancellation. */
    static final int GRACE_MILLIS = 5000;
    private static final int CONNECT_MILLIS = 3000;
    private static final int CANCEL_REQUEST = 80877102;
    private static final byte COPY_IN_RESPONSE = 'G';
    /** All connections share these threads. Aether starts threads for each pool, even a migration's, and never stops them. */
    private static final EventLoopGroup THREADS = new NettyConnectibleBuilder().eventLoopGroup();

    private final InetSocketAddress server;
    private volatile Channel channel;
    private volatile BackendKeyData cancelKey;
    private volatile CompletableFuture<Result<?>> response = new CompletableFuture<>();
    private volatile Cause failure;
    /** Whether TLS has failed with an error that a retry would not fix. */
    volatile boolean isRejected;
    volatile boolean hasTimedOut;

    Wire(InetSocketAddress server, Tls tls) {
        super(server, false, UTF_8, THREADS);
        this.server = server;
        NettyPgProtocolStream stream = this;
        stream.channelPipeline.handler(new ChannelInitializer<>() {
            @Override
            public void initChannel(Channel opened) {
                channel = opened;
                configure(opened.config());
                if (tls.context() != null) {
                    opened.pipeline().addLast(new TlsNegotiation(tls, server, Wire.this::reject));
                }
                opened.pipeline().addLast(stream.newProtocolInitializer());
                if (failure != null) {
                    opened.close();
                }
            }
        });
    }

    /** Enables TCP keepalive, which alone detects a lost server during a migration, whose statements have no deadline. */
    private static void configure(ChannelConfig config) {
        config.setConnectTimeoutMillis(CONNECT_MILLIS);
        config.setOption(NioChannelOption.of(StandardSocketOptions.SO_KEEPALIVE), true);
        config.setOption(NioChannelOption.of(ExtendedSocketOptions.TCP_KEEPIDLE), 15);
        config.setOption(NioChannelOption.of(ExtendedSocketOptions.TCP_KEEPINTERVAL), 5);
        config.setOption(NioChannelOption.of(ExtendedSocketOptions.TCP_KEEPCOUNT), 3);
    }

    /** Adds the session settings that JDBC also sends. They determine the format and the zone of dates and times. */
    public static ByteBuffer endStartupMessage(ByteBuffer message, byte end) {
        String zone = TimeZone.getDefault().getID();
        // PostgreSQL follows POSIX, where an offset from GMT has the opposite sign.
        zone = zone.startsWith("GMT+") ? zone.replace('+', '-') : zone.replace("GMT-", "GMT+");
        return message.put(("DateStyle\0ISO\0TimeZone\0" + zone + "\0").getBytes(UTF_8)).put(end);
    }

    Promise<Message> request(PgProtocolStream.ActiveQuery handlers, Message... messages) {
        return super.offerRoundTrip(handlers, () -> super.write(messages), true);
    }

    /** Runs a statement, and cancels it after the timeout. Closes the connection if the cancellation gets no response either. */
    synchronized Result<?> run(Supplier<Promise<?>> statement, long millis) {
        Result<?> result = await(statement, millis);
        if (result == null) {
            hasTimedOut = true;
            result = cancel() ? awaitResponse(GRACE_MILLIS) : null;
        }
        return result != null ? result : giveUp(millis);
    }

    /** Runs a login or a connection check. After the timeout, the connection closes without an attempt to cancel. */
    synchronized Result<?> runOrClose(Supplier<Promise<?>> request, long millis) {
        Result<?> result = await(request, millis);
        return result != null ? result : giveUp(millis);
    }

    private Result<?> await(Supplier<Promise<?>> request, long millis) {
        var pending = new CompletableFuture<Result<?>>();
        response = pending;
        if (failure != null) {
            return Result.failure(failure);
        }
        try {
            request.get().withResult(pending::complete);
        } catch (RuntimeException error) {
            return Result.failure(SqlError.fromThrowable(error));
        }
        return awaitResponse(millis);
    }

    /** Returns null after the timeout. */
    private Result<?> awaitResponse(long millis) {
        try {
            return response.get(millis, MILLISECONDS);
        } catch (ExecutionException | InterruptedException | TimeoutException _) {
            return null;
        }
    }

    private Result<?> giveUp(long millis) {
        hasTimedOut = true;
        abort("the database did not respond within " + millis + " ms");
        return Result.failure(failure);
    }

    /** Cancels the running statement, and waits until the server has handled that, so that no later statement is canceled. */
    private boolean cancel() {
        if (cancelKey == null) {
            return false;
        }
        try (var socket = new Socket()) {
            socket.connect(server, CONNECT_MILLIS);
            socket.setSoTimeout(GRACE_MILLIS);
            var request = ByteBuffer.allocate(16).putInt(16).putInt(CANCEL_REQUEST).putInt(cancelKey.pid()).putInt(cancelKey.cancelKey());
            socket.getOutputStream().write(request.array());
            socket.getInputStream().read();
            return true;
        } catch (IOException _) {
            return false;
        }
    }

    boolean isOpen() {
        return failure == null;
    }

    private void reject(String reason) {
        isRejected = true;
        abort(reason);
    }

    /** Sends Terminate, so that the server logs no lost connection. It closes without waiting, because the server may be gone. */
    void hangUp() {
        if (isOpen()) {
            super.write(Terminate.INSTANCE);
        }
        abort("the connection is closed");
    }

    void abort(String reason) {
        gotError(new SqlError.CommunicationError(reason));
    }

    /** Closes the connection after an error. The driver would keep it, and mistake a late response for the next statement's. */
    @Override
    public void gotError(Cause cause) {
        if (failure == null) {
            failure = cause;
        }
        super.gotError(failure);
        response.complete(Result.failure(failure));
        if (channel != null) {
            channel.close();
        }
    }

    @Override
    public void gotMessage(Message message) {
        if (message instanceof BackendKeyData key) {
            cancelKey = key;
        } else if (message instanceof UnknownMessage unknown && unknown.getId() == COPY_IN_RESPONSE) {
            abort("the driver does not support COPY FROM STDIN");
        } else {
            super.gotMessage(message);
        }
    }
}
