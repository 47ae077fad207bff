package repairs.service;

import repairs.Patcher;
import repairs.events.EventRepairs;

/** Lists what the repairs of database access and events change in Aether's classes. */
public final class ServiceRepairs {
    private static final String DB = "org/pragmatica/aether/resource/db/";
    private static final String ASYNC = DB + "async/PgAsyncSqlConnector";
    private static final String ASYNC_TRANSACTION = ASYNC + "$TransactionalSqlConnector";
    private static final String ASYNC_ROW = DB + "async/PgRowAccessor";
    private static final String JDBC = DB + "jdbc/JdbcSqlConnector";
    private static final String JDBC_TRANSACTION = JDBC + "$TransactionalJdbcConnector";
    private static final String JDBC_ROW = DB + "jdbc/JdbcRowAccessor";
    private static final String MIGRATION_POOLS = DB + "DatasourceConnectionProviderInstance";

    public static void prepare(Patcher patcher) {
        patcher.redirect(ASYNC, "PgAsyncSqlConnector.runTransaction", 1, "service/AsyncDriver.runTransaction");
        patcher.redirect(ASYNC, "PgAsyncSqlConnector.executeBatch", 1, "service/AsyncDriver.runBatch");
        patcher.redirect(ASYNC, "SqlConnector$TransactionCallback.execute", 1, "service/Transaction.runInOrder");
        patcher.redirect(ASYNC, "Transaction.rollback", 2, "service/AsyncDriver.rollBack");
        patcher.redirect(ASYNC, "Promise.flatMap", 11, "service/AsyncDriver.flatMap");
        patcher.redirect(ASYNC_TRANSACTION, "Promise.flatMap", 4, "service/AsyncDriver.flatMap");
        patcher.redirect(ASYNC, "Transaction.completeQuery", 1, "service/AsyncDriver.query");
        patcher.redirect(ASYNC_TRANSACTION, "Transaction.completeQuery", 5, "service/AsyncDriver.query");
        patcher.redirect(ASYNC, "PgAsyncSqlConnector.convertPlaceholders", 5, "service/Sql.numberPlaceholders");
        patcher.redirect(ASYNC_TRANSACTION, "PgAsyncSqlConnector.convertPlaceholders", 5, "service/Sql.numberPlaceholders");
        patcher.redirect(ASYNC_ROW, "PgRow.getString", 1, "service/AsyncRows.getString");
        patcher.redirect(ASYNC_ROW, "PgRow.getInt", 1, "service/AsyncRows.getInt");
        patcher.redirect(ASYNC_ROW, "PgRow.getLong", 1, "service/AsyncRows.getLong");
        patcher.redirect(ASYNC_ROW, "PgRow.getDouble", 1, "service/AsyncRows.getDouble");
        patcher.redirect(ASYNC_ROW, "PgRow.getBoolean", 1, "service/AsyncRows.getBoolean");
        patcher.redirect(ASYNC_ROW, "PgRow.getBytes", 1, "service/AsyncRows.getBytes");
        patcher.redirect(ASYNC_ROW, "PgRow.get", 1, "service/AsyncRows.getObject");
        patcher.redirect(DB + "async/AsyncSqlConnectorFactory", "PgAsyncSqlConnector.pgAsyncSqlConnector", 1, "service/AsyncDriver.createConnector");
        patcher.redirect(DB + "async/PgSqlConnectorFactory", "PgAsyncSqlConnector.pgAsyncSqlConnector", 1, "service/AsyncDriver.createConnector");
        patcher.redirect("org/pragmatica/postgres/io/frontend/StartupMessageEncoder", "ByteBuffer.put", 1, "service/Wire.endStartupMessage");
        patcher.redirect(MIGRATION_POOLS, "ResourceFactory.provision", 1, "service/AsyncDriver.provisionForMigrations");

        patcher.redirect(MIGRATION_POOLS, "ConcurrentHashMap.computeIfAbsent", 1, "service/Datasources.findConnector");
        patcher.redirect("org/pragmatica/aether/resource/SpiResourceProvider", "Map.computeIfAbsent", 3, "service/Datasources.findResource");

        patcher.redirect(JDBC, "SqlConnector$TransactionCallback.execute", 1, "service/Transaction.run");
        patcher.redirect(JDBC, "JdbcSqlConnector.rollbackAndFail", 1, "service/JdbcDriver.rollBack");
        patcher.redirect(JDBC, "Promise.lift", 8, "service/JdbcDriver.lift");
        patcher.redirect(JDBC, "Result.or", 1, "service/JdbcDriver.requireRow");
        patcher.redirect(JDBC_TRANSACTION, "Result.or", 1, "service/JdbcDriver.requireRow");
        patcher.redirect(JDBC_TRANSACTION, "PreparedStatement.executeUpdate", 1, "service/JdbcDriver.update");
        patcher.redirect(JDBC_ROW, "ResultSet.getInt", 1, "service/JdbcRows.getInt");
        patcher.redirect(JDBC_ROW, "ResultSet.getLong", 1, "service/JdbcRows.getLong");
        patcher.redirect(JDBC_ROW, "ResultSet.getObject", 1, "service/JdbcRows.getObject");
        patcher.redirect(DB + "jdbc/JdbcSqlConnectorFactory", "DatabaseConnectorConfig.effectiveJdbcUrl", 1, "service/JdbcDriver.completeUrl");

        EventRepairs.prepare(patcher);
    }
}
