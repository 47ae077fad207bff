package shop.legacy;

import java.time.LocalDate;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.pragmatica.aether.http.adapter.*;
import org.pragmatica.aether.http.handler.security.*;
import org.pragmatica.http.routing.*;
import org.pragmatica.json.JsonMapper;
import org.pragmatica.lang.*;

/// Hand-written routes for Aether's own router: prefixes, HEAD and OPTIONS, each policy, and optional fields.
public final class LegacyRoutes implements RouteSource, SliceRouterFactory<Legacy> {
    public enum Size { SMALL, LARGE }

    public record Address(String city, Option<Long> zip) {}

    public record Cart(Option<Long> id, Option<Size> size, Option<LocalDate> day, Option<Address> address, Option<List<Long>> items,
            List<Option<Long>> gaps, Map<String, Option<Size>> sizes) {}

    public Stream<Route<?>> routes() {
        return Stream.of(
            Route.<String>get("/files").to(request -> Promise.success("files " + request.pathParams())).named("files").asText(),
            Route.<String>head("/files").to(_ -> Promise.success("1234567")).named("size").asText(),
            Route.<String>options("/files").to(_ -> Promise.success("options")).named("options").asText(),
            Route.<String>delete("/vault").to(_ -> Promise.success("admin vault")).named("vault")
                .withSecurity(SecurityPolicy.roleRequired("admin")).asText(),
            Route.<String>delete("/vault/cache").to(_ -> Promise.success("cache")).named("cache").asText(),
            Route.<String>post("/notes").to(request -> Promise.success(request.headers().get("signature").or("") + request.body().length))
                .named("note").asText(),
            guard("keys", SecurityPolicy.apiKeyRequired()),
            guard("tokens", SecurityPolicy.bearerTokenRequired()),
            Route.<String>post("/types").withBody(Cart.class).to(cart -> Promise.success(describe(cart))).named("types").asText(),
            Route.<Cart>post("/carts").withBody(Cart.class).to(Promise::success).named("carts").asJson());
    }

    private static Route<?> guard(String name, SecurityPolicy policy) {
        return Route.<String>get("/for-" + name).to(_ -> Promise.success(describeCaller())).named(name).withSecurity(policy).asText();
    }

    private static String describeCaller() {
        var caller = SecurityContextHolder.currentContext().or(SecurityContext.securityContext());
        return "caller " + caller.principal().value() + " " + caller.claim("email");
    }

    private static String describe(Object value) {
        return switch (value) {
            case Cart cart -> describe(Stream.of(cart.id, cart.size, cart.day, cart.address, cart.items, cart.gaps, cart.sizes).toList());
            case Address address -> "Address " + describe(address.zip);
            case Option<?> option -> option.map(LegacyRoutes::describe).or("none");
            case List<?> list -> list.stream().map(LegacyRoutes::describe).toList().toString();
            case Map<?, ?> map -> describe(List.copyOf(map.values()));
            case null -> "null";
            default -> value.getClass().getSimpleName();
        };
    }

    public Class<Legacy> sliceType() {
        return Legacy.class;
    }

    public SliceRouter create(Legacy slice) {
        return create(slice, JsonMapper.defaultJsonMapper());
    }

    public SliceRouter create(Legacy slice, JsonMapper mapper) {
        return SliceRouter.sliceRouter(this, ErrorMapper.defaultMapper(), mapper);
    }
}
