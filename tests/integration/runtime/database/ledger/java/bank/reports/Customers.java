package bank.reports;

import java.math.BigDecimal;
import java.time.Instant;
import org.pragmatica.aether.pg.codegen.annotation.Query;
import org.pragmatica.aether.resource.db.PgSql;
import org.pragmatica.lang.Promise;

/// The SDK generates the implementation.
@PgSql public interface Customers {
    record Customer(long id, String name, Instant joinedAt, BigDecimal rating) {}

    @Query("INSERT INTO customers (id, name, joined_at, rating) VALUES (:id, 'Paid?', :joinedAt, :rating) RETURNING id, name, joined_at, rating")
    Promise<Customer> add(long id, Instant joinedAt, BigDecimal rating);
}
