package aetherinfra.web;

import aetherinfra.repairs.Patcher;
import aetherinfra.repairs.Repair;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.pragmatica.aether.config.JwtConfig;
import org.pragmatica.aether.http.HttpRoutePublisher.LocalResolution;
import org.pragmatica.aether.http.adapter.SliceRouter;
import org.pragmatica.aether.http.handler.HttpRequestContext;
import org.pragmatica.aether.http.handler.security.AuthorizationRole;
import org.pragmatica.aether.http.handler.security.Role;
import org.pragmatica.aether.http.handler.security.SecurityContext;
import org.pragmatica.aether.http.handler.security.SecurityPolicy;
import org.pragmatica.aether.http.security.SecurityError;
import org.pragmatica.aether.http.security.SecurityValidator;
import org.pragmatica.config.toml.TomlDocument;
import org.pragmatica.json.JsonMapper;
import org.pragmatica.lang.Option;
import org.pragmatica.lang.Result;

/// Checks JSON Web Tokens with [TokenRules] and [SigningKeys].
///
/// **The bug.** Aether splits a list of roles at every comma, ignores `nbf`, and rejects ES512 and Cognito's access tokens. A token
/// with an unknown key blocks the port while the identity provider is silent. Nobody can call a hand-written route that demands
/// the other kind of credential.
///
/// **The repair.** The bugs are in six private methods, so one public method returns another validator instead.
final class Tokens implements Repair {
    @Override
    public String name() {
        return "tokens";
    }

    @Override
    public void prepare(Patcher patcher) {
        patcher.after("org/pragmatica/aether/config/ConfigLoader", "buildJwtConfig", Hooks.class);
        patcher.replace("org/pragmatica/aether/http/security/SecurityValidator", "jwtValidator", Hooks.class);
        patcher.after(WebRepairs.PUBLISHER, "resolveLocal", Hooks.class);
        patcher.link(Internals.class);
    }

    public static final class Hooks {
        private static final String BEARER = "Bearer ";

        private static volatile String audienceClaim = "aud";

        private Hooks() {}

        /// Also reads `audience_claim`. Cognito's access tokens name their audience only in `client_id`.
        public static JwtConfig buildJwtConfig(JwtConfig config, TomlDocument settings) {
            audienceClaim = settings.getString("app-http", "audience_claim").or("aud");
            return config;
        }

        public static SecurityValidator jwtValidator(JwtConfig config) {
            var json = JsonMapper.defaultJsonMapper();
            Function<String, Object> parse = text -> json.readString(text, Object.class).or((Object) null);
            var keys = new SigningKeys(config.jwksUrl(), config.cacheTtlSeconds(), parse, warning -> SliceRouter.log.warn(warning));
            keys.start();
            var rules = new TokenRules(keys::find, parse, config.issuer().toOptional(), config.audience().toOptional(), audienceClaim,
                    config.clockSkewSeconds());
            return (request, policy) -> policy.equals(SecurityPolicy.publicRoute())
                    ? Result.success(SecurityContext.securityContext())
                    : authenticate(request, rules, config.roleClaim());
        }

        /// With the policy `authenticated`, each validator demands its own kind of credential.
        public static Option<LocalResolution> resolveLocal(Option<LocalResolution> found) {
            return found.map(local -> {
                var policy = local.route().security();
                var namesKind = policy.equals(SecurityPolicy.apiKeyRequired()) || policy.equals(SecurityPolicy.bearerTokenRequired());
                return namesKind ? Internals.withPolicy(local, SecurityPolicy.authenticated()) : local;
            });
        }

        private static Result<SecurityContext> authenticate(HttpRequestContext request, TokenRules rules, String roleClaim) {
            var header = request.headers().getOrDefault("authorization", List.of("")).getFirst();
            if (!header.regionMatches(true, 0, BEARER, 0, BEARER.length())) {
                return Result.failure(SecurityError.MISSING_BEARER_TOKEN);
            }
            return switch (rules.check(header.substring(BEARER.length()).strip(), System.currentTimeMillis() / 1000)) {
                case TokenRules.Valid(var claims) -> describeCaller(claims, roleClaim);
                case TokenRules.Untimely(var reason) -> Result.failure(new SecurityError.MissingCredentials(reason));
                case TokenRules.Invalid(var reason) -> Result.failure(new SecurityError.SignatureInvalid(reason));
            };
        }

        private static Result<SecurityContext> describeCaller(Map<?, ?> claims, String roleClaim) {
            var texts = new HashMap<String, String>();
            claims.forEach((name, value) -> texts.compute(name.toString(), (_, _) -> value == null ? null : value.toString()));
            var roles = TokenRules.readRoles(claims, roleClaim).stream().map(Role::new).collect(Collectors.toSet());
            var level = Stream.of(AuthorizationRole.values()).filter(each -> each.name().equalsIgnoreCase(texts.get(roleClaim))).findFirst();
            return SecurityContext.securityContext(texts.getOrDefault("sub", "unknown"), roles, texts)
                    .map(caller -> new SecurityContext(caller.principal(), roles, texts, level.orElse(AuthorizationRole.VIEWER)));
        }
    }
}
