package aetherinfra.database;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.NANOSECONDS;

import java.io.IOException;
import java.security.GeneralSecurityException;
import java.sql.SQLException;
import java.util.Deque;
import java.util.Objects;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.concurrent.Semaphore;
import org.pragmatica.aether.resource.db.DatabaseConnectorConfig;
import org.pragmatica.lang.parse.TimeSpan;

/// The connections of an `async_url`. The settings have the same meaning as in HikariCP, the pool of a `jdbc_url`.
final class Pool implements Session.Source {
    private static final long NO_LIMIT = Long.MAX_VALUE;
    /// A connection that has been idle for longer is checked before its next use.
    private static final long TRUSTED_MILLIS = 500;
    private static final long RETRY_MILLIS = 500;

    final long statementMillis;
    private final Address server;
    private final Tls tls;
    private final String username;
    private final String password;
    private final String validation;
    private final long timeoutMillis;
    private final long lifetimeMillis;
    private final Semaphore permits;
    private final Deque<WireSession> idle = new ConcurrentLinkedDeque<>();
    private volatile boolean isClosed;

    Pool(DatabaseConnectorConfig config, boolean isForMigrations) throws GeneralSecurityException, IOException {
        server = Address.parse(config.asyncUrl().unwrap(), config.port().or(5432));
        tls = Tls.read(server, config.properties().get(Datasource.CA));
        username = config.username().or(Objects.requireNonNullElse(server.username(), ""));
        password = config.password().or(Objects.requireNonNullElse(server.password(), ""));
        var limits = config.poolConfig();
        validation = limits.validationQuery().or("");
        timeoutMillis = readLimit(limits.connectionTimeout());
        lifetimeMillis = readLimit(limits.maxLifetime());
        statementMillis = isForMigrations ? NO_LIMIT : timeoutMillis;
        permits = new Semaphore(limits.maxConnections(), true);
    }

    @Override
    public Session borrow() throws InterruptedException, SQLException {
        var startedAt = System.nanoTime();
        if (isClosed) {
            throw new SQLException("the pool is closed");
        }
        if (!permits.tryAcquire(timeoutMillis, MILLISECONDS)) {
            throw new SQLException("all connections of the pool were in use for " + timeoutMillis + " ms");
        }
        try {
            var session = takeIdle();
            return session != null ? session : open(startedAt);
        } catch (Throwable error) {
            permits.release();
            throw error;
        }
    }

    @Override
    public void close() {
        isClosed = true;
        closeIdle();
    }

    void release(WireSession session) {
        if (isReusable(session)) {
            session.releasedAt = System.nanoTime();
            idle.addFirst(session);
        } else {
            discard(session);
        }
        permits.release();
        if (isClosed) {
            closeIdle();
        }
    }

    private WireSession takeIdle() {
        for (WireSession session; (session = idle.pollFirst()) != null; discard(session)) {
            if (isReusable(session) && (millisSince(session.releasedAt) < TRUSTED_MILLIS || responds(session))) {
                return session;
            }
        }
        return null;
    }

    private boolean responds(WireSession session) {
        try {
            session.runScript(";", Math.min(Wire.GRACE_MILLIS, timeoutMillis));
            return true;
        } catch (SQLException _) {
            return false;
        }
    }

    private WireSession open(long startedAt) throws InterruptedException, SQLException {
        while (true) {
            var session = new WireSession(this);
            try {
                logIn(session);
                return session;
            } catch (SQLException error) {
                session.wire.abort();
                if (isRejection(error) || millisSince(startedAt) + RETRY_MILLIS >= timeoutMillis) {
                    throw new SQLException("cannot connect to " + server + ": " + error.getMessage());
                }
            }
            Thread.sleep(RETRY_MILLIS);
        }
    }

    private void logIn(WireSession session) throws SQLException {
        session.wire.within(timeoutMillis, false, () -> {
            session.wire.connect(server, tls);
            Login.run(session.wire, username, password, server.database());
            return null;
        });
        if (!validation.isBlank()) {
            session.runScript(validation, timeoutMillis);
        }
    }

    /// Whether the SQLSTATE stands for wrong credentials, an unknown database, missing permissions or an invalid statement.
    private static boolean isRejection(SQLException error) {
        return error.getSQLState() != null && error.getSQLState().matches("(28|3D|42)...");
    }

    /// A connection is not reused after a timeout, because a proxy can pass on the cancellation late.
    private boolean isReusable(WireSession session) {
        return session.wire.isOpen() && !session.wire.hasTimedOut && millisSince(session.openedAt) < lifetimeMillis;
    }

    /// Closes a connection. If the server has stopped responding, the idle ones close too, because each would stall a query.
    private void discard(WireSession session) {
        var isServerSilent = session.wire.hasTimedOut && !session.wire.isOpen();
        session.wire.hangUp();
        if (isServerSilent) {
            closeIdle();
        }
    }

    private void closeIdle() {
        for (WireSession session; (session = idle.pollFirst()) != null; ) {
            session.wire.hangUp();
        }
    }

    private static long readLimit(TimeSpan limit) {
        return limit.toMillis() == 0 ? NO_LIMIT : limit.toMillis();
    }

    private static long millisSince(long nanoTime) {
        return NANOSECONDS.toMillis(System.nanoTime() - nanoTime);
    }
}
