package aetherinfra.database;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.net.URLEncoder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;

/// Gives a URL of PostgreSQL's JDBC driver the defaults of `async_url`.
///
/// Source: https://jdbc.postgresql.org/documentation/ssl/
final class JdbcUrl {
    private static final Map<String, Path> CA_FILES = new HashMap<>();

    private JdbcUrl() {}

    /// @param ca the datasource's certificates, or null
    static String complete(String url, String ca) throws IOException {
        if (!url.startsWith("jdbc:postgresql:")) {
            if (ca != null) {
                throw new IllegalArgumentException(Datasource.CA + " needs a URL of PostgreSQL");
            }
            return url;
        }
        var parts = url.split("\\?", 2);
        if (parts[0].contains("@")) {
            // The driver would take them for a part of the host name, and quote them in its error.
            throw new IllegalArgumentException("jdbc_url cannot have credentials before its host. Set username and password");
        }
        var parameters = Address.readParameters(parts.length == 2 ? parts[1] : "");
        // Binary transfer changes the result of getString at a statement's sixth run.
        var added = "binaryTransfer=" + parameters.getOrDefault("binaryTransfer", "false");
        var hasFile = parameters.containsKey("sslrootcert");
        if (ca != null) {
            var mode = parameters.getOrDefault("sslmode", "verify-full");
            Tls.checkUsesCa(mode, hasFile);
            added += "&sslmode=" + mode + "&sslrootcert=" + URLEncoder.encode(store(ca).toString(), UTF_8);
        } else if (!parameters.containsKey("sslmode") && !isLocal(parts[0])) {
            added += "&sslmode=verify-full";
            if (!hasFile && !parameters.containsKey("sslfactory")) {
                added += "&sslfactory=org.postgresql.ssl.DefaultJavaSSLFactory";
            }
        }
        return url + (parts.length == 2 ? "&" : "?") + added;
    }

    /// A URL without a host means localhost, as do those that leave the connection to a proxy's `socketFactory`.
    private static boolean isLocal(String url) {
        return url.matches("jdbc:postgresql:(?:[^/]*|//(?:" + Address.LOOPBACK + ")?(?::\\d+)?/.*)");
    }

    /// Writes the CA to a file that stays until the JVM exits, because the driver reads the file for each new connection.
    private static synchronized Path store(String ca) throws IOException {
        if (!CA_FILES.containsKey(ca)) {
            var file = Files.writeString(Files.createTempFile("database-ca-", ".pem"), ca);
            file.toFile().deleteOnExit();
            CA_FILES.put(ca, file);
        }
        return CA_FILES.get(ca);
    }
}
