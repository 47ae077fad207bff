package aetherinfra.database;

import java.sql.SQLException;
import java.util.List;
import java.util.function.Consumer;

/// A borrowed connection of either driver. Its methods block, and one thread at a time calls them.
interface Session extends AutoCloseable {
    /// Runs one statement, and returns the number of rows that it has changed or returned.
    int execute(String sql, Object[] parameters, Consumer<Row> onRow) throws SQLException;

    int[] executeBatch(String sql, List<Object[]> rows) throws SQLException;

    void begin() throws SQLException;

    void commit() throws SQLException;

    /// Returns the connection to its pool, and rolls back an open transaction.
    @Override
    void close();

    /// A pool.
    interface Source {
        Session borrow() throws InterruptedException, SQLException;

        void close();
    }
}
