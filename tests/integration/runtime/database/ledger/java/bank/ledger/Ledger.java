package bank.ledger;

import java.util.List;
import java.util.stream.IntStream;
import org.pragmatica.aether.resource.db.RowMapper;
import org.pragmatica.aether.resource.db.Sql;
import org.pragmatica.aether.resource.db.SqlConnector;
import org.pragmatica.aether.slice.annotation.ResourceQualifier;
import org.pragmatica.aether.slice.annotation.Slice;
import org.pragmatica.lang.*;

/// Transfers between accounts, whose callbacks end in every way, and queries that a test supplies.
@Slice public interface Ledger {
    String ADD = "UPDATE accounts SET balance = balance + ? WHERE id = ?";

    @ResourceQualifier(type = SqlConnector.class, config = "database.jdbc") @interface Jdbc {}

    record Transfer(boolean jdbc, int first, int second, int amount, String ending) {}

    /// The result has a column named "v". `read` names the getter.
    record Query(boolean jdbc, String sql, List<String> parameters, String read, boolean inTransaction) {}

    record Batch(boolean jdbc, int from, int count, boolean inTransaction) {}

    record Outcome(String text) {}

    record Overdrawn(String message) implements Cause {}

    Promise<Outcome> transfer(Transfer request);

    Promise<Outcome> query(Query request);

    Promise<Outcome> insert(Batch request);

    static Ledger ledger(@Sql SqlConnector async, @Jdbc SqlConnector jdbc) {
        return new Ledger() {
            public Promise<Outcome> transfer(Transfer request) {
                return run(request.jdbc() ? jdbc : async, true, tx -> move(tx, request));
            }

            public Promise<Outcome> query(Query request) {
                return run(request.jdbc() ? jdbc : async, request.inTransaction(), database -> select(database, request));
            }

            public Promise<Outcome> insert(Batch request) {
                return run(request.jdbc() ? jdbc : async, request.inTransaction(), database -> store(database, request));
            }
        };
    }

    @SuppressWarnings("unchecked")
    private static Promise<Outcome> run(SqlConnector database, boolean inTransaction, Functions.Fn1<Promise<?>, SqlConnector> work) {
        SqlConnector.TransactionCallback<Object> callback = connector -> (Promise<Object>) work.apply(connector);
        return (inTransaction ? database.transactional(callback) : callback.execute(database)).map(value -> new Outcome(value.toString()));
    }

    private static Promise<?> move(SqlConnector tx, Transfer transfer) {
        Promise<Integer> half = tx.update(ADD, -transfer.amount(), transfer.first());
        Functions.Fn1<Promise<Integer>, Object> rest = _ -> tx.update(ADD, transfer.amount(), transfer.second());
        return switch (transfer.ending()) {
            case "commit" -> half.flatMap(rest);
            case "commit after await" -> rest.apply(half.await());
            case "commit nested" -> half.flatMap(_ -> tx.transactional(inner -> inner.update(ADD, transfer.amount(), transfer.second())));
            case "commit without a row" -> half.flatMap(_ -> tx.queryOne("SELECT 1 WHERE false", _ -> Result.success(1))).fold(rest::apply);
            case "commit after savepoint" -> half.flatMap(_ -> tx.update("SAVEPOINT s")).flatMap(_ -> tx.update("SELECT 1 / 0"))
                .fold(_ -> tx.update("ROLLBACK TO s")).flatMap(rest);
            case "commit unawaited" -> half.map(_ -> rest.apply(null)).map(_ -> 1);
            case "refuse" -> half.flatMap(_ -> new Overdrawn("overdrawn").promise());
            case "refuse at once" -> new Overdrawn("overdrawn").promise();
            case "refuse and go on" -> {
                half.flatMap(_ -> tx.update("SELECT pg_sleep(0.05)")).fold(_ -> tx.update(ADD, -1, transfer.first()));
                yield new Overdrawn("overdrawn").promise();
            }
            case "refuse without connection" -> half.flatMap(_ -> tx.update("SELECT pg_terminate_backend(pg_backend_pid())"))
                .fold(_ -> new Overdrawn("overdrawn").promise());
            case "throw" -> half.map(_ -> 1 / (transfer.amount() - transfer.amount()));
            case "throw at once" -> throw new AssertionError("thrown at once");
            case "throw in mapper" -> half.flatMap(_ -> tx.queryOne("SELECT 1", _ -> { throw new IllegalStateException(); }));
            case "return null" -> null;
            case "bad statement" -> half.flatMap(_ -> tx.update("UPDATE nothing SET a = 1"));
            case "bad parameter" -> half.flatMap(_ -> tx.update(ADD, new Object(), transfer.second()));
            case "ignore error" -> half.flatMap(_ -> tx.update("SELECT 1 / 0")).fold(rest::apply).recover(_ -> 1);
            case "fail at commit" -> half.flatMap(_ -> tx.update("INSERT INTO deferred VALUES (1), (1)"));
            case "never" -> Promise.promise();
            default -> throw new IllegalArgumentException(transfer.ending());
        };
    }

    private static Promise<?> select(SqlConnector database, Query query) {
        RowMapper<String> mapper = row -> (switch (query.read()) {
            case "int" -> row.getInt("v");
            case "long" -> row.getLong("v");
            case "date" -> row.getObject("v", java.time.LocalDate.class);
            default -> row.getString("v");
        }).map(Object::toString);
        return database.queryOptional(query.sql(), mapper, query.parameters().toArray()).map(row -> row.or("absent"));
    }

    private static Promise<?> store(SqlConnector database, Batch batch) {
        var rows = IntStream.range(batch.from(), batch.from() + batch.count()).mapToObj(id -> id == -100 ? null : new Object[] {id}).toList();
        return database.batch("INSERT INTO notes VALUES (?, 'Paid?')", rows).map(counts -> IntStream.of(counts).sum());
    }
}
