package features.queries;

import java.time.Instant;
import java.time.ZoneOffset;
import org.pragmatica.aether.resource.db.Sql;
import org.pragmatica.aether.resource.db.SqlConnector;
import org.pragmatica.aether.slice.annotation.Slice;
import org.pragmatica.lang.Promise;

/// Runs the statements in which the two drivers differ.
@Slice public interface Queries {
    record Text(String text) {}

    Promise<Text> run(Text request);

    static Queries queries(@Sql SqlConnector database) {
        return request -> switch (request.text()) {
            case "numbered" -> select(database, "$1::text", "a");
            case "instant" -> select(database, "?::timestamptz::text", Instant.EPOCH);
            case "offset" -> select(database, "?::timestamptz::text", Instant.EPOCH.atOffset(ZoneOffset.UTC));
            case "second" -> select(database, "pg_sleep(?::int)::text", 1);
            case "slow" -> select(database, "pg_sleep(?::int)::text", 12);
            default -> database.transactional(transaction -> select(transaction, "?::text", "a"));
        };
    }

    private static Promise<Text> select(SqlConnector database, String expression, Object parameter) {
        return database.queryOne("SELECT " + expression + " AS text", row -> row.getString("text").map(Text::new), parameter);
    }
}
