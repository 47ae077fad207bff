package aetherinfra.supervisor;

import static aetherinfra.supervisor.Tests.check;
import static aetherinfra.supervisor.Tests.equal;
import static java.nio.charset.StandardCharsets.UTF_8;

import module java.base;

import aetherinfra.web.RouteList;
import aetherinfra.web.Segments;
import aetherinfra.web.SigningKeys;
import aetherinfra.web.TokenRules;
import com.sun.net.httpserver.HttpServer;
import java.security.Signature;

/** The parts of the web's repairs that need no Aether. */
final class WebTest {
    private static final long NOW = 1_000_000;
    private static final Map<String, Object> CLAIMS = Map.of("iss", "login", "client_id", "shop", "exp", NOW + 60);

    private WebTest() {}

    static void testAnEntryCoversTemplatesAndNeverRequests() {
        var list = new RouteList("GET /items/{id},* /hooks/*,invalid");
        check(list.covers("GET", List.of("items", RouteList.PARAMETER)), "a parameter");
        check(list.covers("POST", List.of("hooks")) && list.covers("PUT", List.of("hooks", "a", "b")), "a prefix");
        for (var template : List.of(List.of("items"), List.of("items", "purge"), List.of("items", RouteList.PARAMETER, "reviews"))) {
            check(!list.covers("GET", template), template);
        }
        check(!list.covers("DELETE", List.of("items", RouteList.PARAMETER)), "another method");
        check(!new RouteList("").covers("GET", List.of()), "an empty list");
    }

    static void testAnyValueSurvivesAsOneSegment() {
        var random = new Random(1);
        var alphabet = List.of("a", "2", "F", "/", "?", "%", "+", " ", "\n", "\u2003", "ü", "$", "\\", "#");
        for (var round = 0; round < 2000; round++) {
            var value = random.ints(1 + random.nextInt(5), 0, alphabet.size()).mapToObj(alphabet::get).collect(Collectors.joining());
            var sent = URLEncoder.encode(value, UTF_8).replace("+", "%20");
            var seenByAether = Segments.decode(Segments.protect(sent));
            check(!seenByAether.matches("(?s).*[/?].*") && seenByAether.equals(seenByAether.stripTrailing()), sent);
            check(!Segments.hasInvalidEscape(sent), sent);
            equal(value, Segments.decode(seenByAether));
        }
        check(Segments.hasInvalidEscape("/a?q=100%") && Segments.hasInvalidEscape("/%+1"), "invalid escapes");
    }

    static void testOnlyAStringOfRolesIsSplit() {
        equal(Set.of("a", "admin"), TokenRules.readRoles(Map.of("role", " a , admin,"), "role"));
        equal(Set.of("a,admin,b"), TokenRules.readRoles(Map.of("role", List.of("a,admin,b", 1)), "role"));
        equal(Set.of("admin"), TokenRules.readRoles(Map.of("realm", Map.of("roles", List.of("admin"))), "realm"));
        equal(Set.of("admin"), TokenRules.readRoles(Map.of("realm", Map.of("roles", List.of("admin"))), "realm.roles"));
        equal(Set.of(), TokenRules.readRoles(Map.of("realm", Map.of("other", List.of("admin"))), "realm"));
    }

    static void testATokenNeedsItsSignatureTimesIssuerAndAudience() throws GeneralSecurityException {
        var pair = generateKey();
        var rules = new TokenRules(Map.of("1", pair.getPublic())::get, WebTest::parse, Optional.of("login"), Optional.of("shop"), "client_id", 30);
        var verdicts = Map.<Map<String, Object>, Class<?>>of(
                Map.of("nbf", NOW + 30), TokenRules.Valid.class,
                Map.of("client_id", List.of("other", "shop")), TokenRules.Valid.class,
                Map.of("nbf", NOW + 31), TokenRules.Untimely.class,
                Map.of("nbf", "soon"), TokenRules.Untimely.class,
                Map.of("exp", NOW - 30), TokenRules.Untimely.class,
                Map.of("iss", "other"), TokenRules.Invalid.class,
                Map.of("client_id", "other", "aud", "shop"), TokenRules.Invalid.class);
        for (var each : verdicts.entrySet()) {
            equal(each.getValue(), rules.check(sign(pair, "ES512", each.getKey()), NOW).getClass());
        }
        for (var token : List.of(sign(pair, "none", Map.of()), sign(pair, "RS512", Map.of()), sign(generateKey(), "ES512", Map.of()), "", "..")) {
            check(rules.check(token, NOW) instanceof TokenRules.Invalid, token);
        }
        var token = sign(pair, "ES512", Map.of());
        var random = new Random(1);
        for (var round = 0; round < 20; round++) {
            var damaged = new StringBuilder(token).deleteCharAt(random.nextInt(token.length())).toString();
            check(rules.check(damaged, NOW) instanceof TokenRules.Invalid, damaged);
        }
    }

    static void testAFailedFetchKeepsTheKeysAndAnEmptySetRevokesThem() throws IOException, GeneralSecurityException {
        var key = (ECPublicKey) generateKey().getPublic();
        var entry = Map.of("kty", "EC", "crv", "P-521", "kid", "1",
                "x", encode(key.getW().getAffineX().toByteArray()), "y", encode(key.getW().getAffineY().toByteArray()));
        var bodies = List.of(Json.format(Map.of("keys", List.of(entry))), "{\"jwks_uri\": \"there\"}", "{\"keys\": []}").iterator();
        var server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0, "/", exchange -> {
            exchange.sendResponseHeaders(200, 0);
            exchange.getResponseBody().write(bodies.next().getBytes(UTF_8));
            exchange.close();
        });
        server.start();
        var warnings = new ArrayList<String>();
        var keys = new SigningKeys("http://localhost:" + server.getAddress().getPort(), 60, WebTest::parse, warnings::add);
        for (var expected : Arrays.asList(key, key, null)) {
            keys.refresh();
            equal(expected, keys.find("1"));
        }
        server.stop(0);
        check(warnings.getFirst().endsWith("Set jwks_url to there") && warnings.getLast().endsWith("it is empty"), warnings);
    }

    private static KeyPair generateKey() throws GeneralSecurityException {
        var generator = KeyPairGenerator.getInstance("EC");
        generator.initialize(521);
        return generator.generateKeyPair();
    }

    private static String sign(KeyPair pair, String algorithm, Map<String, Object> changes) throws GeneralSecurityException {
        var claims = new HashMap<>(CLAIMS);
        claims.putAll(changes);
        var text = encode(Json.format(Map.of("alg", algorithm, "kid", "1")).getBytes(UTF_8)) + "." + encode(Json.format(claims).getBytes(UTF_8));
        var signature = Signature.getInstance("SHA512withECDSAinP1363Format");
        signature.initSign(pair.getPrivate());
        signature.update(text.getBytes(UTF_8));
        return text + "." + encode(signature.sign());
    }

    private static String encode(byte[] bytes) {
        return Base64.getUrlEncoder().withoutPadding().encodeToString(bytes);
    }

    private static Object parse(String text) {
        try {
            return unwrap(Json.parse(text));
        } catch (IOException _) {
            return null;
        }
    }

    private static Object unwrap(Object value) {
        return switch (value) {
            case Json json -> unwrap(json.value());
            case List<?> items -> items.stream().map(WebTest::unwrap).toList();
            case Map<?, ?> map -> map.entrySet().stream().collect(Collectors.toMap(Map.Entry::getKey, each -> unwrap(each.getValue())));
            default -> value;
        };
    }
}
