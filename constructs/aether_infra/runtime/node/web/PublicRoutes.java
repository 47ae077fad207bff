package aetherinfra.web;

import aetherinfra.repairs.Patcher;
import aetherinfra.repairs.Repair;
import java.util.ArrayList;
import java.util.List;
import org.pragmatica.aether.http.HttpRoutePublisher.LocalResolution;
import org.pragmatica.aether.http.HttpRoutePublisherImpl;
import org.pragmatica.aether.http.handler.HttpRouteDefinition;
import org.pragmatica.aether.http.handler.security.SecurityPolicy;
import org.pragmatica.lang.Option;

/// Opens a route only if its JAR declares it public, and `public_routes` lists it.
///
/// **The bug.** A JAR or a blueprint alone opens a route, so the cluster's file does not show what is open.
///
/// **The repair.** Any other such route needs credentials. A node that only forwards a request leaves that check to the receiver.
final class PublicRoutes implements Repair {
    @Override
    public String name() {
        return "public-routes";
    }

    @Override
    public void prepare(Patcher patcher) {
        patcher.after(WebRepairs.PUBLISHER, "resolveLocal", Hooks.class);
        patcher.link(Internals.class);
    }

    public static final class Hooks {
        private static final RouteList LISTED = new RouteList(System.getenv().getOrDefault("AETHER_INFRA_PUBLIC_ROUTES", ""));

        static {
            // Aether lists this among its settings, from which `app deploy` learns that the list applies.
            System.setProperty("aether.infra.public.enforced", "true");
        }

        private Hooks() {}

        public static Option<LocalResolution> resolveLocal(
                Option<LocalResolution> found, HttpRoutePublisherImpl publisher, String method, String path) {
            if (found.isEmpty() || !isPublic(found.unwrap().route().security())) {
                return found;
            }
            var isOpen = Internals.findDefinition(publisher, found.unwrap().route(), path)
                    .filter(route -> isPublic(route.security()) && LISTED.covers(method, listSegments(route)))
                    .isPresent();
            return isOpen ? found : Option.some(Internals.withPolicy(found.unwrap(), SecurityPolicy.authenticated()));
        }

        private static boolean isPublic(SecurityPolicy policy) {
            return policy.equals(SecurityPolicy.publicRoute());
        }

        /// Aether calls the literal segments after the first parameter spacers.
        private static List<String> listSegments(HttpRouteDefinition route) {
            var segments = new ArrayList<>(Segments.split(route.pathPrefix()));
            for (var slot = 0; slot < route.pathArity(); slot++) {
                var spacer = route.spacerSlots().indexOf(slot);
                segments.add(spacer < 0 ? RouteList.PARAMETER : route.spacers().get(spacer));
            }
            return segments;
        }
    }
}
