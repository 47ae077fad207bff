package repairs.service;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.net.URLEncoder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Supplier;
import org.pragmatica.aether.resource.db.DatabaseConnectorConfig;
import org.pragmatica.aether.resource.db.jdbc.JdbcSqlConnector;
import org.pragmatica.lang.Cause;
import org.pragmatica.lang.Functions.Fn1;
import org.pragmatica.lang.Functions.ThrowingFn0;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.Result;

/** Repairs the connector behind jdbc_url, which loses the errors of transactions and mappers. */
public final class JdbcDriver {
    private static final Map<String, Path> CA_FILES = new HashMap<>();

    /** Carries a callback's error through the connector, which rolls back after any exception. */
    @SuppressWarnings("serial")
    private static final class Rollback extends RuntimeException {
        Cause reason;
    }

    /** Adds the datasource's CA, and disables binary transfer, which changes getString's result at a statement's sixth run. */
    public static String completeUrl(DatabaseConnectorConfig config) throws IOException {
        String url = config.effectiveJdbcUrl();
        String ca = config.properties().get(Tls.CA);
        if (!url.startsWith("jdbc:postgresql:")) {
            if (ca != null) {
                throw new IllegalArgumentException(Tls.CA + " needs a URL of PostgreSQL");
            }
            return url;
        }
        Map<String, String> parameters = Tls.readParameters(url);
        url += (url.contains("?") ? "&" : "?") + "binaryTransfer=" + parameters.getOrDefault("binaryTransfer", "false");
        if (ca == null) {
            return url;
        }
        String mode = parameters.getOrDefault("sslmode", "verify-full");
        Tls.checkUsesCa(mode, parameters.containsKey("sslrootcert"));
        return url + "&sslmode=" + mode + "&sslrootcert=" + URLEncoder.encode(store(ca).toString(), UTF_8);
    }

    /** Writes the CA to a file that stays until the JVM exits, because the driver reads the file for each new connection. */
    private static synchronized Path store(String ca) throws IOException {
        if (!CA_FILES.containsKey(ca)) {
            Path file = Files.writeString(Files.createTempFile("database-ca-", ".pem"), ca);
            file.toFile().deleteOnExit();
            CA_FILES.put(ca, file);
        }
        return CA_FILES.get(ca);
    }

    public static Object rollBack(JdbcSqlConnector connector, Connection connection, Cause reason) {
        var rollback = new Rollback();
        rollback.reason = reason;
        throw rollback;
    }

    public static Promise<?> lift(Fn1<Cause, Throwable> describe, ThrowingFn0<?> task) {
        return Promise.lift(error -> error instanceof Rollback rollback ? rollback.reason : describe.apply(error), task);
    }

    /** Throws if the mapper has failed, as queryOne does. Aether would report the row as absent. */
    public static Object requireRow(Result<?> row, Supplier<?> absent) {
        return row.unwrap();
    }

    /** Replaces executeUpdate, which rejects a statement that returns rows, such as a migration's SELECT setval(...). */
    public static int update(PreparedStatement statement) throws SQLException {
        if (!statement.execute()) {
            return statement.getUpdateCount();
        }
        int count = 0;
        for (ResultSet rows = statement.getResultSet(); rows.next(); ) {
            count++;
        }
        return count;
    }
}
