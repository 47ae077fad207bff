package bank.reports;

import java.math.BigDecimal;
import java.time.Instant;
import org.pragmatica.aether.resource.db.PgSql;
import org.pragmatica.aether.resource.db.PgSqlConnector;
import org.pragmatica.aether.slice.annotation.Slice;
import org.pragmatica.lang.Promise;

/// A second slice of the same datasource, with both uses of `@PgSql`.
@Slice public interface Reports {
    record Text(String text) {}

    Promise<Text> register(Text request);

    Promise<Text> query(Text request);

    static Reports reports(Customers customers, @PgSql PgSqlConnector database) {
        return new Reports() {
            public Promise<Text> register(Text moment) {
                return customers.add(1L << 40, Instant.parse(moment.text()), new BigDecimal("19.90")).map(each -> new Text(each.toString()));
            }

            public Promise<Text> query(Text sql) {
                return database.transactional(tx -> tx.queryOne(sql.text(), row -> row.getString("v").map(Text::new)));
            }
        };
    }
}
