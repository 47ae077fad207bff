package aetherinfra.web;

import aetherinfra.repairs.Patcher;
import aetherinfra.repairs.Repair;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.List;
import java.util.Properties;
import org.pragmatica.aether.http.AppHttpServer;
import org.pragmatica.aether.http.AppHttpServerAdapter;
import org.pragmatica.aether.http.HttpRoutePublisher;
import org.pragmatica.aether.http.HttpRoutePublisher.LocalResolution;
import org.pragmatica.aether.http.HttpRoutePublisherImpl;
import org.pragmatica.http.HttpRequest;
import org.pragmatica.http.HttpStatus;
import org.pragmatica.http.server.ResponseWriter;
import org.pragmatica.lang.Option;

/// Responds with 404 unless a path matches the whole route that Aether has selected.
///
/// **The bug.** A route without parameters takes every path below it, so `DELETE /items/7/typo` runs `DELETE /items`. Aether also
/// counts empty segments differently for the policy and for the handler, so `/items/7//` runs that route with the policy of
/// `/items/{id}`. A path below a known prefix that matches no route gets 503.
///
/// **The repair.** Such a path has no route. Only a hand-written route still takes the paths below it.
final class Routes implements Repair {
    @Override
    public String name() {
        return "routes";
    }

    @Override
    public void prepare(Patcher patcher) {
        patcher.after(WebRepairs.PUBLISHER, "resolveLocal", Hooks.class);
        patcher.guard(WebRepairs.SERVER, "sendNoRouteFound", Hooks.class);
        patcher.link(Internals.class, Problems.class);
    }

    public static final class Hooks {
        /// Whether the SDK has generated a class, such as `ItemsRoutes`, according to the slice's manifest.
        private static final ClassValue<Boolean> IS_GENERATED = new ClassValue<>() {
            @Override
            protected Boolean computeValue(Class<?> type) {
                var name = "/META-INF/slice/" + type.getSimpleName().replaceFirst("Routes$", "") + ".manifest";
                var manifest = new Properties();
                try (var file = type.getResourceAsStream(name)) {
                    if (file != null) {
                        manifest.load(file);
                    }
                } catch (IOException error) {
                    throw new UncheckedIOException(error);
                }
                return List.of(manifest.getProperty("impl.classes", "").split(",")).contains(type.getName());
            }
        };

        private Hooks() {}

        /// The path begins and ends with a slash.
        public static Option<LocalResolution> resolveLocal(
                Option<LocalResolution> found, HttpRoutePublisherImpl publisher, String method, String path) {
            var isAmbiguous = path.contains("//") || path.contains("/./") || path.contains("/../");
            return found.isEmpty() || isAmbiguous || isBelowRoute(publisher, found.unwrap(), path) ? Option.none() : found;
        }

        /// Aether's 503 remains for a route that this node has yet to publish, or has just removed.
        public static boolean sendNoRouteFound(
                AppHttpServerAdapter adapter, ResponseWriter response, HttpRequest request, String method, String id) {
            AppHttpServer server = adapter;
            var path = request.path() + "/";
            var routes = Internals.listRoutes(server.httpRoutePublisher().unwrap(), method);
            if (!server.isRouteReady() || routes.noneMatch(each -> path.startsWith(each.pathPrefix()))) {
                return true;
            }
            response.write(HttpStatus.NOT_FOUND, Problems.describe(HttpStatus.NOT_FOUND.code(), request.path(), id), Problems.TYPE);
            return false;
        }

        private static boolean isBelowRoute(HttpRoutePublisher publisher, LocalResolution local, String path) {
            return !path.equals(local.route().pathPrefix())
                    && local.router().toOptional().flatMap(Internals::findAuthor).filter(IS_GENERATED::get).isPresent()
                    && Internals.findDefinition(publisher, local.route(), path).filter(each -> each.pathArity() > 0).isEmpty();
        }
    }
}
