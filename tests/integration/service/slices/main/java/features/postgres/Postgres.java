package features.postgres;

import org.pragmatica.aether.resource.db.PgSql;
import org.pragmatica.aether.resource.db.PgSqlConnector;
import org.pragmatica.aether.slice.annotation.Slice;
import org.pragmatica.lang.Promise;

/// Needs Aether's own driver.
@Slice public interface Postgres {
    record Text(String text) {}

    Promise<Text> run(Text request);

    static Postgres postgres(@PgSql PgSqlConnector database) {
        return request -> database.queryOne("SELECT $1::text AS text", row -> row.getString("text").map(Text::new), request.text());
    }
}
