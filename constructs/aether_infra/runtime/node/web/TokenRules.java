package aetherinfra.web;

import module java.base;

import java.security.Signature;

/// Decides whether a JSON Web Token (RFC 7519) is valid.
///
/// @param keys returns the signing key that has an id, or null
/// @param parse returns the value of a JSON text, or null
public record TokenRules(Function<String, PublicKey> keys, Function<String, Object> parse, Optional<String> issuer,
        Optional<String> audience, String audienceClaim, long skewSeconds) {

    /// Source: RFC 7518, section 3.1. The JDK rejects a key of another type.
    private static final Map<String, String> ALGORITHMS = Map.of(
            "RS256", "SHA256withRSA", "ES256", "SHA256withECDSAinP1363Format",
            "RS384", "SHA384withRSA", "ES384", "SHA384withECDSAinP1363Format",
            "RS512", "SHA512withRSA", "ES512", "SHA512withECDSAinP1363Format");

    public sealed interface Verdict {}

    public record Valid(Map<?, ?> claims) implements Verdict {}

    /// The token is authentic, but has expired or is not valid yet.
    public record Untimely(String reason) implements Verdict {}

    public record Invalid(String reason) implements Verdict {}

    public Verdict check(String token, long nowSeconds) {
        var parts = token.split("\\.", -1);
        try {
            if (parts.length != 3 || !(read(parts[0]) instanceof Map<?, ?> header)) {
                return new Invalid("Malformed token");
            }
            var algorithm = ALGORITHMS.get(String.valueOf(header.get("alg")));
            var key = header.get("kid") == null ? null : keys.apply(header.get("kid").toString());
            if (algorithm == null || key == null) {
                return new Invalid("Unknown algorithm or signing key");
            }
            var signature = Signature.getInstance(algorithm);
            signature.initVerify(key);
            signature.update((parts[0] + "." + parts[1]).getBytes(StandardCharsets.US_ASCII));
            if (!signature.verify(Base64.getUrlDecoder().decode(parts[2]))) {
                return new Invalid("Wrong signature");
            }
            return read(parts[1]) instanceof Map<?, ?> claims ? checkClaims(claims, nowSeconds) : new Invalid("Malformed token");
        } catch (GeneralSecurityException | IllegalArgumentException error) {
            return new Invalid("Malformed token: " + error.getMessage());
        }
    }

    /// Keeps each entry of a list as one role, and splits only a string at its commas.
    public static Set<String> readRoles(Map<?, ?> claims, String name) {
        var entries = switch (findClaim(claims, name)) {
            case null -> List.of();
            case List<?> list -> list;
            // Keycloak's claim realm_access has this form.
            case Map<?, ?> access -> access.get("roles") instanceof List<?> list ? list : List.of();
            case Object text -> List.of(text.toString().strip().split("\\s*,\\s*"));
        };
        return entries.stream().filter(each -> each instanceof String role && !role.isEmpty()).map(Object::toString).collect(Collectors.toSet());
    }

    private Verdict checkClaims(Map<?, ?> claims, long now) {
        if (!(claims.get("exp") instanceof Number expiry && expiry.doubleValue() + skewSeconds > now)) {
            return new Untimely("Token expired");
        }
        if (claims.containsKey("nbf") && !(claims.get("nbf") instanceof Number start && start.doubleValue() - skewSeconds <= now)) {
            return new Untimely("Token not valid yet");
        }
        if (issuer.isPresent() && !issuer.get().equals(claims.get("iss"))) {
            return new Invalid("Issuer mismatch");
        }
        var audiences = claims.get(audienceClaim) instanceof List<?> list ? list : Collections.singletonList(claims.get(audienceClaim));
        return audience.isEmpty() || audiences.contains(audience.get()) ? new Valid(claims) : new Invalid("Audience mismatch in " + audienceClaim);
    }

    private Object read(String part) {
        return parse.apply(new String(Base64.getUrlDecoder().decode(part), StandardCharsets.UTF_8));
    }

    /// Returns a claim, or null. Dots select nested objects, but a name can contain dots too, so the longest name wins.
    private static Object findClaim(Map<?, ?> claims, String path) {
        if (claims.containsKey(path)) {
            return claims.get(path);
        }
        for (var dot = path.lastIndexOf('.'); dot > 0; dot = path.lastIndexOf('.', dot - 1)) {
            if (claims.get(path.substring(0, dot)) instanceof Map<?, ?> nested) {
                return findClaim(nested, path.substring(dot + 1));
            }
        }
        return null;
    }
}
