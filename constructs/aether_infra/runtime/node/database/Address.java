package aetherinfra.database;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.net.URLDecoder;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Pattern;

/// The parts of an `async_url`. Aether's parser takes the rest of a password with an "@" for the host, which errors name.
///
/// @param username null if the URL has none, as for the password
record Address(String username, String password, String host, int port, String database, Map<String, String> parameters) {
    static final String LOOPBACK = "(?i:localhost)|127(?:\\.\\d+){3}|\\[::1]";
    private static final Pattern URL = Pattern.compile("(?:\\w+:)+//(?:(?<username>[^:/]*)(?::(?<password>.*))?@)?"
            + "(?<host>[\\w.-]+|\\[[\\p{XDigit}:.]+])(?::(?<port>\\d{1,5}))?/(?<database>[^?@]+)(?:\\?(?<query>.*))?");

    /// @param defaultPort the port for a URL without one
    static Address parse(String url, int defaultPort) {
        var parts = URL.matcher(url.strip());
        if (!parts.matches()) {
            throw new IllegalArgumentException("async_url must have the form postgresql://HOST:PORT/DATABASE");
        }
        var port = parts.group("port") == null ? defaultPort : Integer.parseInt(parts.group("port"));
        var query = parts.group("query") == null ? "" : parts.group("query");
        return new Address(parts.group("username"), parts.group("password"), parts.group("host"), port, parts.group("database"),
                readParameters(query));
    }

    static Map<String, String> readParameters(String query) {
        Map<String, String> parameters = new TreeMap<>();
        for (var each : query.split("&")) {
            var pair = each.split("=", 2);
            if (!each.isEmpty()) {
                parameters.put(pair[0], pair.length == 2 ? decode(pair[0], pair[1]) : "");
            }
        }
        return parameters;
    }

    /// The decoder's own error would quote a part of the value, which can be a password.
    private static String decode(String name, String value) {
        try {
            return URLDecoder.decode(value, UTF_8);
        } catch (IllegalArgumentException _) {
            throw new IllegalArgumentException("the URL's parameter " + name + " has a % that is not written as %25");
        }
    }

    @Override
    public String toString() {
        return host + ":" + port;
    }
}
