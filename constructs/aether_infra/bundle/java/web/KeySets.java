package repairs.web;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import org.pragmatica.aether.http.security.JwksKeyStore;
import org.pragmatica.lang.Result;
import org.pragmatica.lang.utils.Causes;

/** Fetches the identity provider's keys only over TLS, and logs why a key is unusable. Aether skips such keys silently. */
public final class KeySets {
    /** An attacker who can change the keys in transit can issue tokens. Aether's client follows no redirects. */
    private static final Pattern SAFE_URL = Pattern.compile("(?i)https://.+|http://(localhost|127\\.0\\.0\\.1|\\[::1])(:\\d+)?([/?].*)?");

    /** This field needs no lock, because only one thread fetches at a time. */
    private static String lastWarning = "";

    /** On a failure, Aether logs it and keeps the old keys. A set without usable keys is no failure: it revokes the old keys. */
    public static Result<?> fetch(JwksKeyStore store) {
        if (!SAFE_URL.matcher(store.jwksUrl).matches()) {
            return Result.failure(Causes.cause("jwks_url must begin with https://, unless its host is localhost"));
        }
        Result<Map<String, Object>> fetched = store.fetchJwks();
        if (fetched.isFailure()) {
            return fetched;
        }
        Map<String, Object> document = fetched.unwrap() == null ? Map.of() : fetched.unwrap();
        if (document.get("keys") instanceof List<?> keys && keys.stream().allMatch(Map.class::isInstance)) {
            String warning = describe(keys);
            if (!warning.isEmpty() && !warning.equals(lastWarning)) {
                JwksKeyStore.log.warn("The JWKS at {} {}", store.jwksUrl, warning);
            }
            lastWarning = warning;
            return fetched;
        }
        return Result.failure(Causes.cause(document.get("jwks_uri") instanceof String url
            ? "it is a discovery document, and has no keys. Set jwks_url to " + url
            : "it has no list of keys"));
    }

    /** Returns a warning about the unusable keys, or an empty string if there are keys and all are usable. */
    private static String describe(List<?> keys) {
        var problems = new ArrayList<String>();
        for (Object each : keys) {
            var key = (Map<?, ?>) each;
            if (key.get("kid") == null || key.get("kid").equals("")) {
                problems.add("a key has no kid");
            } else if (JwksKeyStore.buildPublicKey(String.valueOf(key.get("kty")), key) instanceof Result.Failure<?> failure) {
                problems.add("key " + key.get("kid") + ": " + failure.cause().message());
            }
        }
        String reasons = keys.isEmpty() ? "it is empty" : String.join("; ", problems);
        if (problems.size() == keys.size()) {
            return "has no usable key, so every token is rejected: " + reasons;
        }
        return problems.isEmpty() ? "" : "has keys that the node ignores: " + reasons;
    }
}
