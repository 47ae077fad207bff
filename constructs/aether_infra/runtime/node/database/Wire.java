package aetherinfra.database;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.MILLISECONDS;

import java.io.BufferedInputStream;
import java.io.BufferedOutputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.EOFException;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.sql.SQLException;
import java.util.HashMap;
import java.util.concurrent.CountDownLatch;
import jdk.net.ExtendedSocketOptions;

/// One connection to PostgreSQL: its messages, and a deadline for each exchange of them.
///
/// Source: "Frontend/Backend Protocol" in PostgreSQL's manual, version 3.0.
final class Wire {
    /// How long a server may take to respond to a connection check or a cancellation.
    static final int GRACE_MILLIS = 5000;
    private static final int CONNECT_MILLIS = 3000;
    private static final int CANCEL_REQUEST = 80877102;

    private final Socket socket = new Socket();
    private DataInputStream input;
    private DataOutputStream output;
    /// The server's process id and secret.
    volatile byte[] cancelKey;
    volatile boolean hasTimedOut;

    interface Exchange<T> {
        T run() throws IOException, SQLException;
    }

    record Message(char type, ByteBuffer body) {
        String readString() {
            var start = body.position();
            while (body.get() != 0) {
                // The string ends with a zero byte.
            }
            return new String(body.array(), start, body.position() - start - 1, UTF_8);
        }

        byte[] readBytes(int count) {
            var bytes = new byte[count];
            body.get(bytes);
            return bytes;
        }

        SQLException readError() {
            var fields = new HashMap<Character, String>();
            for (byte field; (field = body.get()) != 0; ) {
                fields.put((char) field, readString());
            }
            return new SQLException(fields.get('S') + ": " + fields.get('M'), fields.get('C'));
        }
    }

    /// Looks up the host name again for each connection, because a failover changes its address.
    void connect(Address server, Tls tls) throws IOException, SQLException {
        socket.setTcpNoDelay(true);
        // Only TCP keepalive detects a lost server during a migration, whose statements have no deadline.
        socket.setKeepAlive(true);
        socket.setOption(ExtendedSocketOptions.TCP_KEEPIDLE, 15);
        socket.setOption(ExtendedSocketOptions.TCP_KEEPINTERVAL, 5);
        socket.setOption(ExtendedSocketOptions.TCP_KEEPCOUNT, 3);
        socket.connect(new InetSocketAddress(server.host(), server.port()), CONNECT_MILLIS);
        var secured = tls.negotiate(socket, server);
        input = new DataInputStream(new BufferedInputStream(secured.getInputStream()));
        output = new DataOutputStream(new BufferedOutputStream(secured.getOutputStream()));
    }

    /// Buffers a message until the next [#receive]. The type of the startup message is empty.
    void send(String type, Object... fields) throws IOException {
        var content = new ByteArrayOutputStream();
        var body = new DataOutputStream(content);
        for (var field : fields) {
            switch (field) {
                case Short number -> body.writeShort(number);
                case Integer number -> body.writeInt(number);
                case String text -> body.write((text + "\0").getBytes(UTF_8));
                default -> body.write((byte[]) field);
            }
        }
        output.writeBytes(type);
        output.writeInt(Integer.BYTES + content.size());
        content.writeTo(output);
    }

    Message receive() throws IOException {
        output.flush();
        var type = (char) input.readUnsignedByte();
        var length = input.readInt() - Integer.BYTES;
        var body = input.readNBytes(length);
        if (body.length < length) {
            throw new EOFException();
        }
        return new Message(type, ByteBuffer.wrap(body));
    }

    /// Runs an exchange, and closes the connection if that has not ended in time or leaves it in an unknown state.
    ///
    /// @param cancels whether the server is first asked to cancel the statement
    <T> T within(long millis, boolean cancels, Exchange<T> exchange) throws SQLException {
        var done = new CountDownLatch(1);
        Thread.startVirtualThread(() -> watch(done, millis, cancels));
        try {
            return exchange.run();
        } catch (IOException | RuntimeException error) {
            abort();
            throw new SQLException(hasTimedOut ? "the database did not respond within " + millis + " ms" : "the connection failed: " + error);
        } catch (Error error) {
            abort();
            throw error;
        } finally {
            // This waits until the server has handled a cancellation, which could otherwise hit the next statement.
            synchronized (done) {
                done.countDown();
            }
        }
    }

    boolean isOpen() {
        return !socket.isClosed();
    }

    /// Sends Terminate, so that the server logs no lost connection. It waits for no response, because the server may be gone.
    void hangUp() {
        try {
            send("X");
            output.flush();
        } catch (IOException _) {
            // The connection is closed already.
        }
        abort();
    }

    void abort() {
        try {
            socket.close();
        } catch (IOException _) {
            // The socket is released anyway.
        }
    }

    private void watch(CountDownLatch done, long millis, boolean cancels) {
        try {
            if (done.await(millis, MILLISECONDS)) {
                return;
            }
            synchronized (done) {
                if (done.getCount() == 0) {
                    return;
                }
                hasTimedOut = true;
                if (!cancels || !cancel()) {
                    abort();
                }
            }
            if (!done.await(GRACE_MILLIS, MILLISECONDS)) {
                abort();
            }
        } catch (InterruptedException _) {
            abort();
        }
    }

    private boolean cancel() {
        if (cancelKey == null) {
            return false;
        }
        try (var second = new Socket()) {
            second.connect(socket.getRemoteSocketAddress(), CONNECT_MILLIS);
            second.setSoTimeout(GRACE_MILLIS);
            second.getOutputStream().write(ByteBuffer.allocate(16).putInt(16).putInt(CANCEL_REQUEST).put(cancelKey).array());
            second.getInputStream().read();
            return true;
        } catch (IOException _) {
            return false;
        }
    }
}
