package aetherinfra.web;

import module java.base;

import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;

/// The identity provider's key set (RFC 7517), which is fetched in the background. Aether has checked that the URL uses HTTPS.
public final class SigningKeys {
    private static final long TIMEOUT_SECONDS = 10;
    /// The minimum time between fetches, because anybody can trigger one with a token that names an unknown key.
    private static final Duration PAUSE = Duration.ofSeconds(10);
    private static final Duration PAUSE_WITHOUT_KEYS = Duration.ofSeconds(1);
    private static final Map<String, String> CURVES = Map.of("P-256", "secp256r1", "P-384", "secp384r1", "P-521", "secp521r1");

    private final HttpClient client = HttpClient.newHttpClient();
    private final Semaphore unknownKeys = new Semaphore(0);
    private final String url;
    private final long ttlSeconds;
    private final Function<String, Object> parse;
    private final Consumer<String> warn;

    private volatile Map<String, PublicKey> keys = Map.of();
    private List<String> lastProblems = List.of();
    private Instant expiry = Instant.now();

    /// @param parse returns the value of a JSON text, or null
    public SigningKeys(String url, long ttlSeconds, Function<String, Object> parse, Consumer<String> warn) {
        this.url = url;
        this.ttlSeconds = ttlSeconds;
        this.parse = parse;
        this.warn = warn;
    }

    /// Makes the first attempt synchronously, so the node opens no port before that attempt has ended.
    void start() {
        refresh();
        Thread.ofPlatform().daemon().name("signing-keys").start(this::keepFresh);
    }

    /// Returns null at once if the key is unknown.
    public PublicKey find(String id) {
        var key = keys.get(id);
        if (key == null && unknownKeys.availablePermits() == 0) {
            unknownKeys.release();
        }
        return key;
    }

    /// A failure keeps the old keys. A set without usable keys is no failure: it revokes the old keys.
    public void refresh() {
        try {
            keys = readKeys(fetch());
            expiry = Instant.now().plusSeconds(ttlSeconds);
        } catch (IOException | ExecutionException | InterruptedException | RuntimeException error) {
            warn.accept("Failed to fetch JWKS from " + url + ": " + error.getMessage());
        }
    }

    private void keepFresh() {
        try {
            while (true) {
                Thread.sleep(keys.isEmpty() ? PAUSE_WITHOUT_KEYS : PAUSE);
                unknownKeys.tryAcquire(Instant.now().until(expiry, ChronoUnit.MILLIS), TimeUnit.MILLISECONDS);
                unknownKeys.drainPermits();
                refresh();
            }
        } catch (InterruptedException _) {
            // Nothing interrupts this thread.
        }
    }

    /// The request's own timeout would not cover the response's body. The client follows no redirect.
    private List<?> fetch() throws IOException, ExecutionException, InterruptedException {
        var request = HttpRequest.newBuilder(URI.create(url)).header("Accept", "application/json").build();
        var pending = client.sendAsync(request, HttpResponse.BodyHandlers.ofString());
        HttpResponse<String> response;
        try {
            response = pending.get(TIMEOUT_SECONDS, TimeUnit.SECONDS);
        } catch (TimeoutException _) {
            pending.cancel(true);
            throw new IOException("no response within " + TIMEOUT_SECONDS + " s");
        }
        if (response.statusCode() != 200) {
            throw new IOException("it responds with status " + response.statusCode());
        }
        var document = parse.apply(response.body()) instanceof Map<?, ?> map ? map : Map.of();
        if (document.get("keys") instanceof List<?> entries && entries.stream().allMatch(Map.class::isInstance)) {
            return entries;
        }
        throw new IOException(document.get("jwks_uri") instanceof String other
                ? "it is a discovery document, and has no keys. Set jwks_url to " + other
                : "it has no list of keys");
    }

    private Map<String, PublicKey> readKeys(List<?> entries) {
        var usable = new HashMap<String, PublicKey>();
        var problems = new ArrayList<String>(entries.isEmpty() ? List.of("it is empty") : List.of());
        for (var each : entries) {
            var entry = (Map<?, ?>) each;
            var id = Objects.toString(entry.get("kid"), "");
            try {
                if (id.isEmpty()) {
                    problems.add("a key has no kid");
                } else {
                    usable.put(id, readKey(entry));
                }
            } catch (GeneralSecurityException | IllegalArgumentException error) {
                problems.add("key " + id + ": " + error.getMessage());
            }
        }
        if (!problems.isEmpty() && !problems.equals(lastProblems)) {
            var effect = usable.isEmpty() ? " has no usable key, so every token is rejected: " : " has keys that the node ignores: ";
            warn.accept("The JWKS at " + url + effect + String.join("; ", problems));
        }
        lastProblems = problems;
        return usable;
    }

    private static PublicKey readKey(Map<?, ?> entry) throws GeneralSecurityException {
        var type = String.valueOf(entry.get("kty"));
        KeySpec key = switch (type) {
            case "RSA" -> new RSAPublicKeySpec(readNumber(entry, "n"), readNumber(entry, "e"));
            case "EC" -> new ECPublicKeySpec(new ECPoint(readNumber(entry, "x"), readNumber(entry, "y")), readCurve(entry));
            default -> throw new InvalidKeyException("Unsupported key type: " + type);
        };
        return KeyFactory.getInstance(type).generatePublic(key);
    }

    private static ECParameterSpec readCurve(Map<?, ?> entry) throws GeneralSecurityException {
        var name = String.valueOf(entry.get("crv"));
        if (!CURVES.containsKey(name)) {
            throw new InvalidKeyException("Unsupported curve: " + name);
        }
        var parameters = AlgorithmParameters.getInstance("EC");
        parameters.init(new ECGenParameterSpec(CURVES.get(name)));
        return parameters.getParameterSpec(ECParameterSpec.class);
    }

    private static BigInteger readNumber(Map<?, ?> entry, String name) {
        return new BigInteger(1, Base64.getUrlDecoder().decode(Objects.toString(entry.get(name), "")));
    }
}
