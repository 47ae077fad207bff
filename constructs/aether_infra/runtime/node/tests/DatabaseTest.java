package aetherinfra.database;

import module java.base;
import java.sql.SQLException;

/// The parts of the connector that need neither Aether nor PostgreSQL.
final class DatabaseTest {
    private static final List<String> OPAQUE = List.of("'a?''b'", "E'\\'?'", "\"?\"", "$$?$$", "$a$ $$ ? $a$", "/* ? /* ? */ ? */", "-- ?\n", "a$b");

    private static void equal(Object expected, Object actual) {
        if (!Objects.deepEquals(expected, actual)) {
            throw new AssertionError("expected <" + expected + ">, but got <" + actual + ">");
        }
    }

    /// Returns the message, which must contain `part`.
    private static String fails(String part, Callable<?> action) {
        Object result;
        try {
            result = action.call();
        } catch (Exception error) {
            equal(true, error.toString().contains(part) ? true : error);
            return error.getMessage();
        }
        throw new AssertionError("expected an error, but got <" + result + ">");
    }

    private static String draw(Random random, String letters) {
        return random.ints(random.nextInt(12), 0, letters.length()).mapToObj(index -> letters.substring(index, index + 1)).collect(Collectors.joining());
    }

    private static Tls readTls(String url) throws IOException, GeneralSecurityException {
        return Tls.read(Address.parse(url, 5432), null);
    }

    static void testOnlyAQuestionMarkOutsideQuotesAndCommentsIsAPlaceholder() {
        var random = new Random(1);
        for (var round = 0; round < 200; round++) {
            var given = new StringJoiner(" ");
            var expected = new StringJoiner(" ");
            for (int count = 0, tokens = 0; tokens < 10; tokens++) {
                var token = List.of("?", "??", OPAQUE.get(random.nextInt(OPAQUE.size()))).get(random.nextInt(3));
                given.add(token);
                expected.add(token.equals("?") ? "$" + ++count : token.equals("??") ? "?" : token);
            }
            equal(expected.toString(), Sql.numberPlaceholders(given.toString()));
            var noise = draw(random, "'\"$?/*-\\eé\n");
            equal(noise, String.join("", Sql.scan(noise)));
        }
    }

    static void testAWholeNumberIsExactOrAnError() {
        equal(20, Values.read("20.00", Integer.class));
        equal(Long.MIN_VALUE, Values.read("-9223372036854775808", long.class));
        fails("Overflow", () -> Values.read("2147483648", Integer.class));
        fails("Rounding", () -> Values.read("19.99", Long.class));
        equal(Instant.parse("2030-01-31T06:30:00Z"), Values.read("2030-01-31 12:00:00+05:30", Instant.class));
        equal(new byte[] {0, -1}, Values.read("\\x00ff", byte[].class));
    }

    static void testNoPartOfAPasswordIsTakenForTheServer() {
        var random = new Random(1);
        for (var round = 0; round < 500; round++) {
            var password = draw(random, "a1@:/?&=%");
            var parsed = Address.parse("postgresql://me:" + password + "@db:6432/shop?sslmode=require", 5432);
            equal(new Address("me", password, "db", 6432, "shop", Map.of("sslmode", "require")), parsed);
            equal("db:6432", parsed.toString());
        }
        equal(false, fails("must have the form", () -> Address.parse("postgresql://me:secret@db", 5432)).contains("secret"));
        equal(false, fails("before its host", () -> JdbcUrl.complete("jdbc:postgresql://me:secret@db/shop", null)).contains("secret"));
    }

    static void testAUrlWithoutSslmodeVerifiesItsServerUnlessThatIsLoopback() throws IOException, GeneralSecurityException {
        for (var host : List.of("db", "localhost.example.com", "127.0.0.1.example.com")) {
            equal("verify-full", readTls("postgresql://" + host + "/shop").mode());
            equal(true, JdbcUrl.complete("jdbc:postgresql://" + host + "/shop", null).contains("&sslmode=verify-full"));
        }
        for (var host : List.of("localhost", "127.0.0.1:6432", "[::1]")) {
            equal("disable", readTls("postgresql://" + host + "/shop").mode());
            equal(false, JdbcUrl.complete("jdbc:postgresql://" + host + "/shop", null).contains("sslmode"));
        }
        fails("needs ca_certificates", () -> readTls("postgresql://db/shop?sslmode=verify-ca"));
        fails("ignores the CA", () -> JdbcUrl.complete("jdbc:postgresql://db/shop?sslmode=require", "a CA"));
    }

    static void testAServerWithoutTlsIsRejected() throws IOException, GeneralSecurityException {
        var tls = readTls("postgresql://db/shop");
        try (var server = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
                var client = new Socket(server.getInetAddress(), server.getLocalPort());
                var accepted = server.accept()) {
            accepted.getOutputStream().write('N');
            fails("does not offer TLS", () -> tls.negotiate(client, null));
        }
    }

    static void testAServerThatNeitherRespondsNorReadsFailsTheExchangeAndLosesItsConnection() throws IOException, SQLException {
        try (var silent = new ServerSocket(0, 2, InetAddress.ofLiteral("127.0.0.1"))) {
            for (var size : List.of(1, 16 << 20)) {
                var wire = new Wire();
                wire.connect(Address.parse("postgresql://127.0.0.1/shop", silent.getLocalPort()), new Tls("disable", null));
                fails("did not respond within 50 ms", () -> wire.within(50, true, () -> {
                    wire.send("Q", (Object) new byte[size]);
                    return wire.receive();
                }));
                equal(false, wire.isOpen());
            }
        }
    }
}
