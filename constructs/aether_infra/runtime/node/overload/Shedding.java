package aetherinfra.overload;

import aetherinfra.repairs.Linker;
import aetherinfra.repairs.Patcher;
import aetherinfra.repairs.Repair;
import io.netty.handler.codec.http.HttpResponseStatus;
import java.lang.invoke.MethodHandle;
import java.util.List;
import org.pragmatica.aether.http.AppHttpServerAdapter;
import org.pragmatica.aether.http.HttpRoutePublisher.LocalResolution;
import org.pragmatica.aether.http.RouteTable;
import org.pragmatica.aether.http.adapter.SliceRouter;
import org.pragmatica.aether.http.handler.security.SecurityContext;
import org.pragmatica.http.CommonContentType;
import org.pragmatica.http.ContentType;
import org.pragmatica.http.HttpRequest;
import org.pragmatica.http.HttpStatus;
import org.pragmatica.http.server.ResponseWriter;
import org.pragmatica.lang.Option;

/// Rejects the requests that a node cannot serve in time.
///
/// **The bug.** Aether starts every request at once, on the threads that also accept connections and run its timers. Under a
/// flood, every response is late, and the nodes take each other for dead.
///
/// **The repair.** Each authenticated request passes the node's [Admission], and runs on the [Carriers].
final class Shedding implements Repair {
    private static final String SERVER = "org/pragmatica/aether/http/AppHttpServerAdapter";

    @Override
    public String name() {
        return "shedding";
    }

    @Override
    public void prepare(Patcher patcher) {
        patcher.open(Thread.class);
        patcher.guard(SERVER, "dispatchAuthenticated", Hooks.class);
        patcher.link(Exchange.class, Responses.class);
    }

    public static final class Hooks {
        private static final Class<?> SERVER_CLASS = Linker.privateClass(SERVER.replace('/', '.'));
        private static final MethodHandle RECEIVE =
                Linker.privateMethod(SERVER_CLASS, "handleRequest", void.class, HttpRequest.class, ResponseWriter.class);
        private static final MethodHandle DISPATCH = Linker.privateMethod(SERVER_CLASS, "dispatchAuthenticated", void.class,
                HttpRequest.class, ResponseWriter.class, Linker.privateClass("org.pragmatica.aether.http.RouteTable"),
                SecurityContext.class, String.class, String.class, String.class, String.class, Option.class);
        /// A request that has waited longer is routed again, because a release may have replaced its slice meanwhile.
        private static final long FRESH = 100 * Admission.MILLISECOND;

        private Hooks() {}

        /// Aether's method runs only when an [Exchange] calls it again.
        public static boolean dispatchAuthenticated(
                AppHttpServerAdapter server, HttpRequest request, ResponseWriter response, RouteTable routes, SecurityContext caller,
                String method, String normalizedPath, String path, String id, Option<LocalResolution> local) {
            if (response instanceof Exchange) {
                return true;
            }
            // Neither class is public, so a lambda could not name it.
            Object receiver = server;
            Object table = routes;
            long routedAt = System.nanoTime();
            var exchange = new Exchange(request, response, writer -> {
                if (System.nanoTime() - routedAt > FRESH) {
                    RECEIVE.invoke(receiver, request, writer);
                } else {
                    DISPATCH.invoke(receiver, request, writer, table, caller, method, normalizedPath, path, id, local);
                }
            });
            Exchange.ADMISSION.arrive(exchange, nameRoute(local));
            return false;
        }

        /// The requests that this node forwards share one route with those for unknown paths.
        private static List<String> nameRoute(Option<LocalResolution> local) {
            if (local.isEmpty()) {
                return List.of();
            }
            var route = local.unwrap().route();
            return List.of(route.httpMethod(), route.pathPrefix(), route.sliceMethod());
        }
    }

    private interface Handler {
        void handle(ResponseWriter response) throws Throwable;
    }

    private static final class Exchange extends Ticket implements ResponseWriter {
        /// Each waiting request is assumed to have the largest headers that Netty accepts.
        private static final int BYTES_OF_HEADERS = 8192;
        private static final int DEFAULT_TIMEOUT_SECONDS = 65;
        private static final int CLIENT_ERROR = 400;
        private static final Carriers CARRIERS = new Carriers();
        private static final Admission ADMISSION = new Admission(readLimits(), System::nanoTime, CARRIERS);

        private final String id;
        private final ResponseWriter response;
        private final Handler handler;

        static {
            Thread.ofPlatform().daemon().name("admission").start(ADMISSION::keepTicking);
        }

        Exchange(HttpRequest request, ResponseWriter response, Handler handler) {
            super(BYTES_OF_HEADERS + request.body().length);
            this.id = request.requestId();
            this.response = response;
            this.handler = handler;
        }

        private static Admission.Limits readLimits() {
            int seconds = Settings.TIMEOUT_SECONDS > 0 ? Settings.TIMEOUT_SECONDS : DEFAULT_TIMEOUT_SECONDS;
            return new Admission.Limits(Settings.MAX_CONCURRENT_REQUESTS, seconds * Admission.SECOND, Runtime.getRuntime().maxMemory() / 8);
        }

        @Override
        void start() {
            CARRIERS.start(activity, () -> {
                try {
                    handler.handle(this);
                } catch (Throwable error) {
                    SliceRouter.log.error("Error handling request " + id, error);
                    sendProblem(this, HttpStatus.INTERNAL_SERVER_ERROR);
                }
            });
        }

        @Override
        void reject() {
            sendProblem(response.header("Retry-After", "1").header(RequestCounts.SHED_HEADER, "1"), HttpStatus.SERVICE_UNAVAILABLE);
        }

        private static void sendProblem(ResponseWriter writer, HttpStatus status) {
            writer.write(status, Responses.describe(HttpResponseStatus.valueOf(status.code())), CommonContentType.APPLICATION_PROBLEM_JSON);
        }

        @Override
        public ResponseWriter header(String name, String value) {
            response.header(name, value);
            return this;
        }

        /// Frees the request's place before it responds, so that the place is available for the client's next request.
        @Override
        public void write(HttpStatus status, byte[] body, ContentType type) {
            ADMISSION.finish(this, status.code() < CLIENT_ERROR);
            response.write(status, body, type);
        }
    }
}
