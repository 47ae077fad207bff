package repairs.web;

import java.security.NoSuchAlgorithmException;
import java.security.Signature;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.pragmatica.aether.config.AppHttpConfig;
import org.pragmatica.aether.config.ConfigLoader;
import org.pragmatica.aether.config.JwtConfig;
import org.pragmatica.aether.config.SecurityMode;
import org.pragmatica.aether.http.AppHttpServerImpl;
import org.pragmatica.aether.http.handler.security.Role;
import org.pragmatica.aether.http.handler.security.SecurityContext;
import org.pragmatica.aether.http.handler.security.SecurityPolicy;
import org.pragmatica.aether.http.security.JwtSecurityValidator;
import org.pragmatica.aether.http.security.SecurityError;
import org.pragmatica.aether.http.security.SecurityValidator;
import org.pragmatica.config.toml.TomlDocument;
import org.pragmatica.lang.Result;

/** Completes Aether's checks of a JSON Web Token. */
public final class Tokens {
    private static volatile String audienceClaim = "aud";

    /** Also reads `audience_claim`, which Aether ignores. Cognito's access tokens name their audience only in `client_id`. */
    public static JwtConfig readSettings(TomlDocument settings, String jwksUrl) {
        audienceClaim = settings.getString("app-http", "audience_claim").or("aud");
        return ConfigLoader.buildJwtConfig(settings, jwksUrl);
    }

    /** Allows only public routes if the mode `jwt` has no `jwks_url`. Aether would give every caller the role `admin`. */
    public static SecurityValidator createValidator(AppHttpConfig config) {
        if (config.securityMode() == SecurityMode.JWT && config.jwtConfig().isEmpty()) {
            JwtSecurityValidator.log.error("[app-http] has security_mode = \"jwt\", but no jwks_url, so only public routes can be called");
            return (_, policy) -> policy instanceof SecurityPolicy.Public
                ? Result.success(SecurityContext.securityContext())
                : Result.failure(new SecurityError.AccessDenied("jwks_url is not set"));
        }
        SecurityValidator validator = AppHttpServerImpl.buildSecurityValidator(config);
        if (validator instanceof JwtSecurityValidator tokens) {
            SigningKeys.start(tokens.keyStore);
        }
        return validator;
    }

    public static Result<?> checkClaims(JwtSecurityValidator validator, Map<String, Object> claims) {
        long now = System.currentTimeMillis() / 1000;
        Object notBefore = claims.getOrDefault("nbf", 0);
        if (!(notBefore instanceof Number seconds) || seconds.doubleValue() > now + validator.config.clockSkewSeconds()) {
            return Result.failure(new SecurityError.AccessDenied("The token is not valid before " + notBefore));
        }
        // Aether treats a missing issuer as an empty string, which matches if `issuer` comes from an empty variable.
        if (!validator.config.issuer().isEmpty() && claims.get("iss") == null) {
            return Result.failure(new SecurityError.IssuerMismatch("Missing iss claim"));
        }
        return validator.validateClaims(claims);
    }

    public static Result<?> checkAudience(Map<String, Object> claims, String expected) {
        Object audience = claims.get(audienceClaim);
        if (audience == null) {
            return Result.failure(new SecurityError.AudienceMismatch("Missing " + audienceClaim + " claim"));
        }
        return JwtSecurityValidator.checkAudienceValue(audience, expected, claims);
    }

    /** Lets the JDK read an ECDSA signature in the token's own format. Aether's conversion to DER is wrong for ES512. */
    public static Signature createVerifier(String algorithm) throws NoSuchAlgorithmException {
        return Signature.getInstance(algorithm.endsWith("ECDSA") ? algorithm + "inP1363Format" : algorithm);
    }

    public static byte[] keepSignature(byte[] signature, String algorithm) {
        return signature;
    }

    /** Keeps each entry of a list as one role. Aether converts any claim to a string, and splits that string at every comma. */
    public static Set<Role> readRoles(Map<String, Object> claims, String name) {
        Object claim = findClaim(claims, name);
        if (claim instanceof Map<?, ?> access) {
            // Keycloak's claim realm_access has this form.
            claim = access.get("roles");
        } else if (claim != null && !(claim instanceof List)) {
            claim = List.of(claim.toString().trim().split("\\s*,\\s*"));
        }
        Set<Role> roles = new HashSet<>();
        if (claim instanceof List<?> entries) {
            for (Object entry : entries) {
                if (entry instanceof String role && !role.isEmpty()) {
                    roles.add(new Role(role));
                }
            }
        }
        return roles;
    }

    /** Returns a claim, or null. Dots select nested objects, but a name can contain dots too, so the longest name wins. */
    private static Object findClaim(Map<?, ?> claims, String path) {
        if (claims.containsKey(path)) {
            return claims.get(path);
        }
        for (int dot = path.lastIndexOf('.'); dot > 0; dot = path.lastIndexOf('.', dot - 1)) {
            if (claims.get(path.substring(0, dot)) instanceof Map<?, ?> nested) {
                return findClaim(nested, path.substring(dot + 1));
            }
        }
        return null;
    }
}
