package repairs.service;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import org.pragmatica.aether.resource.db.DatabaseType;
import org.pragmatica.aether.resource.db.SqlConnector;
import org.pragmatica.aether.resource.db.SqlConnector.TransactionCallback;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.Result;
import org.pragmatica.lang.utils.Causes;

/**
 * Runs the callback of a transaction with either driver, and always gives the connector a result to commit or roll back.
 *
 * <p>The callback gets a proxy of the connector. The result waits for every statement that the callback has started. Later
 * statements fail, because they would run outside the transaction, or inside the next transaction on that connection.
 */
public final class Transaction implements InvocationHandler {
    /** The transaction fails if its callback runs no statement for this long. */
    private static final long IDLE_MILLIS = 1000 * Long.getLong("aether.infra.transaction.idle.seconds", 300);

    private final SqlConnector connector;
    private final boolean isOrdered;
    private Promise<?> lastStatement = Promise.unitPromise();
    private int runningStatements;
    private boolean hasFailedStatement;
    private long activeAt = System.currentTimeMillis();
    private Result<?> outcome;

    private Transaction(SqlConnector connector, boolean isOrdered) {
        this.connector = connector;
        this.isOrdered = isOrdered;
    }

    public static Promise<?> run(TransactionCallback<?> callback, SqlConnector connector) {
        return new Transaction(connector, false).supervise(callback);
    }

    /** Runs the statements one at a time, because Aether's own driver can mix up the responses to concurrent statements. */
    public static Promise<?> runInOrder(TransactionCallback<?> callback, SqlConnector connector) {
        return new Transaction(connector, true).supervise(callback);
    }

    private Promise<?> supervise(TransactionCallback<?> callback) {
        var proxy = (SqlConnector) Proxy.newProxyInstance(SqlConnector.class.getClassLoader(), new Class<?>[] {SqlConnector.class}, this);
        Promise.async(() -> {
            try {
                callback.execute(proxy).withResult(this::end);
            } catch (Throwable error) {
                end(Result.failure(Causes.fromThrowable(error)));
            }
        });
        return Promise.lift(this::awaitOutcome).flatMap(this::checkNotAborted);
    }

    @Override
    public Object invoke(Object proxy, Method method, Object[] arguments) throws Throwable {
        if (method.getName().equals("transactional")) {
            return ((TransactionCallback<?>) arguments[0]).execute((SqlConnector) proxy);
        }
        return method.getReturnType() == Promise.class ? submit(method, arguments) : method.invoke(connector, arguments);
    }

    private synchronized Promise<?> submit(Method method, Object[] arguments) {
        if (outcome != null) {
            return Promise.failure(Causes.cause("The transaction has ended"));
        }
        runningStatements++;
        Promise<?> turn = isOrdered ? lastStatement : Promise.unitPromise();
        lastStatement = turn.fold(_ -> start(method, arguments)).withResult(this::finishStatement);
        return lastStatement;
    }

    private Promise<?> start(Method method, Object[] arguments) {
        try {
            return (Promise<?>) method.invoke(connector, arguments);
        } catch (ReflectiveOperationException error) {
            return Promise.failure(Causes.fromThrowable(error));
        }
    }

    private synchronized void finishStatement(Result<?> result) {
        runningStatements--;
        hasFailedStatement |= result.isFailure();
        activeAt = System.currentTimeMillis();
        notifyAll();
    }

    private synchronized void end(Result<?> result) {
        if (outcome == null) {
            outcome = result;
            notifyAll();
        }
    }

    private synchronized Result<?> awaitOutcome() throws InterruptedException {
        while (outcome == null || runningStatements > 0) {
            wait(IDLE_MILLIS);
            if (runningStatements == 0 && System.currentTimeMillis() - activeAt >= IDLE_MILLIS) {
                end(Result.failure(Causes.cause("The transaction was idle for too long")));
            }
        }
        return outcome;
    }

    /** Fails if the callback has ignored an error of the server. PostgreSQL's COMMIT would then roll back, but report success. */
    private Promise<?> checkNotAborted(Result<?> result) {
        Promise<?> ended = Promise.resolved(result);
        boolean mayBeAborted = hasFailedStatement && !result.isFailure() && isPostgres(connector);
        return mayBeAborted ? connector.update("SELECT 1").flatMap(_ -> ended) : ended;
    }

    public static boolean isPostgres(SqlConnector connector) {
        return connector.config().effectiveType() == DatabaseType.POSTGRESQL;
    }
}
