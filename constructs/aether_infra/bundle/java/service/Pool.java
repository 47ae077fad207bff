package repairs.service;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.NANOSECONDS;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.security.GeneralSecurityException;
import java.sql.SQLException;
import java.util.Deque;
import java.util.Map;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.concurrent.Semaphore;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import org.pragmatica.aether.resource.db.DatabaseConnectorConfig;
import org.pragmatica.aether.resource.db.DatabaseConnectorError;
import org.pragmatica.lang.Cause;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.Result;
import org.pragmatica.lang.parse.TimeSpan;
import org.pragmatica.postgres.PgColumn;
import org.pragmatica.postgres.PgRow;
import org.pragmatica.postgres.SqlError;
import org.pragmatica.postgres.net.Connectible;
import org.pragmatica.postgres.net.Connection;

/**
 * The connection pool for async_url. Aether's own pool waits forever, and hands out connections to a server that is gone.
 *
 * <p>The settings have the same meaning as in HikariCP, the pool for jdbc_url.
 */
final class Pool implements Connectible {
    static final long NO_LIMIT = Long.MAX_VALUE;
    /** A connection that has been idle for longer is checked before its next use. */
    private static final long TRUSTED_MILLIS = 500;
    private static final long RETRY_MILLIS = 500;

    private final DatabaseConnectorConfig config;
    private final Tls tls;
    private final long timeoutMillis;
    private final long lifetimeMillis;
    private final Semaphore permits;
    private final Deque<Session> idle = new ConcurrentLinkedDeque<>();
    private volatile boolean isClosed;
    volatile long statementMillis;

    /** Connects at once, as HikariCP does. So a node with wrong settings loads no slice, which stops a rolling update. */
    Pool(DatabaseConnectorConfig config) throws GeneralSecurityException, InterruptedException, IOException, SQLException {
        this.config = config;
        tls = Tls.read(config);
        timeoutMillis = readLimit(config.poolConfig().connectionTimeout());
        lifetimeMillis = readLimit(config.poolConfig().maxLifetime());
        statementMillis = timeoutMillis;
        permits = new Semaphore(config.poolConfig().maxConnections(), true);
        release(borrow());
    }

    private static long readLimit(TimeSpan limit) {
        return limit.toMillis() == 0 ? NO_LIMIT : limit.toMillis();
    }

    private static long millisSince(long nanoTime) {
        return NANOSECONDS.toMillis(System.nanoTime() - nanoTime);
    }

    @Override
    public Promise<Connection> getConnection() {
        return Promise.lift(DatabaseConnectorError::connectionFailed, this::borrow);
    }

    @Override
    public Promise<?> script(BiConsumer<Map<String, PgColumn>, PgColumn[]> onColumns, Consumer<PgRow> onRow, Consumer<Integer> onCount, String sql) {
        return getConnection().flatMap(each -> AsyncDriver.release(each, each.script(onColumns, onRow, onCount, sql)));
    }

    @Override
    public Promise<?> query(BiConsumer<Map<String, PgColumn>, PgColumn[]> onColumns, Consumer<PgRow> onRow, String sql, Object[] parameters) {
        return getConnection().flatMap(each -> AsyncDriver.release(each, each.query(onColumns, onRow, sql, parameters)));
    }

    @Override
    public Promise<?> close() {
        isClosed = true;
        closeIdle();
        return Promise.unitPromise();
    }

    private Session borrow() throws InterruptedException, SQLException {
        long startedAt = System.nanoTime();
        if (isClosed) {
            throw new SQLException("Connection pool is closed");
        }
        if (!permits.tryAcquire(timeoutMillis, MILLISECONDS)) {
            throw new SQLException("all connections of the pool were in use for " + timeoutMillis + " ms");
        }
        Session session = null;
        try {
            session = takeIdle();
            session = session != null ? session : open(startedAt);
            return session;
        } finally {
            if (session == null) {
                permits.release();
            }
        }
    }

    private Session takeIdle() {
        for (Session session; (session = idle.pollFirst()) != null; discard(session)) {
            boolean isTrusted = millisSince(session.releasedAt) < TRUSTED_MILLIS;
            if (isReusable(session) && (isTrusted || !session.check(";", Math.min(Wire.GRACE_MILLIS, timeoutMillis)).isFailure())) {
                return session;
            }
        }
        return null;
    }

    /** Each attempt looks up the host name again, because a failover changes its address. */
    private Session open(long startedAt) throws InterruptedException, SQLException {
        while (true) {
            var wire = new Wire(new InetSocketAddress(config.effectiveHost(), config.effectivePort()), tls);
            var session = new Session(wire, this);
            if (!(logIn(session) instanceof Result.Failure<?> failure)) {
                return session;
            }
            wire.abort("the login has failed");
            if (wire.isRejected || isRejection(failure.cause()) || millisSince(startedAt) + RETRY_MILLIS >= timeoutMillis) {
                String server = config.effectiveHost() + ":" + config.effectivePort();
                throw new SQLException("cannot connect to " + server + ": " + failure.cause().message());
            }
            Thread.sleep(RETRY_MILLIS);
        }
    }

    private Result<?> logIn(Session session) {
        String username = config.effectiveUsername().or("");
        Result<?> result = session.logIn(username, config.effectivePassword().or(""), config.effectiveDatabase(), timeoutMillis);
        String validation = config.poolConfig().validationQuery().or("");
        return result.isFailure() || validation.isBlank() ? result : session.check(validation, timeoutMillis);
    }

    /**
     * Whether the SQLSTATE stands for wrong credentials, an unknown database, missing permissions or an invalid statement.
     * The SQLSTATE is in `level()`, because the driver swaps the code and the level of an error.
     */
    private static boolean isRejection(Cause cause) {
        return cause instanceof SqlError.ServerError error && error.response().level().matches("(28|3D|42)...");
    }

    void release(Session session) {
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

    /** A connection is not reused after a timeout, because the state of its transaction is unknown. */
    private boolean isReusable(Session session) {
        return session.wire.isOpen() && !session.wire.hasTimedOut && millisSince(session.openedAt) < lifetimeMillis;
    }

    /** Closes a connection. If the server has stopped responding, the idle ones close too, because each would stall a query. */
    private void discard(Session session) {
        boolean isServerSilent = session.wire.hasTimedOut && !session.wire.isOpen();
        session.wire.hangUp();
        if (isServerSilent) {
            closeIdle();
        }
    }

    private void closeIdle() {
        for (Session session; (session = idle.pollFirst()) != null; ) {
            session.wire.hangUp();
        }
    }
}
