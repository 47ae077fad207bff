package repairs.web;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.pragmatica.aether.http.adapter.SliceRouter;
import org.pragmatica.aether.invoke.InvocationContext;
import org.pragmatica.http.ContentCategory;
import org.pragmatica.http.ContentType;
import org.pragmatica.http.HttpStatus;
import org.pragmatica.http.server.NettyHttpServer.NettyResponseWriter;
import org.pragmatica.http.server.RequestContext;
import org.pragmatica.http.server.ResponseWriter;
import repairs.overload.Admission;
import repairs.overload.Cpu;
import repairs.overload.EventLoopTurn;
import repairs.overload.Tasks;
import repairs.overload.Ticket;

/** Passes the requests of the application port through the node's {@link Admission}. */
final class Shedding {
    /** Marks a rejection, so that {@link RequestCounts} does not count it as an error. */
    static final String HEADER = "X-Aether-Infra-Shed";
    private static final byte[] REJECTION = "{\"title\":\"Service Unavailable\",\"status\":503}".getBytes(UTF_8);
    private static final ContentType PROBLEM = ContentType.contentType("application/problem+json", ContentCategory.JSON);
    /** Each waiting request is assumed to have the largest headers that Netty accepts. */
    private static final int BYTES_OF_HEADERS = 8192;
    private static final int CLIENT_ERROR = 400;
    private static final Admission ADMISSION = new Admission(readLimits(), System::nanoTime, Cpu::isBusy);

    static {
        Thread.ofPlatform().daemon().name("admission").start(ADMISSION::keepTicking);
    }

    /** Runs the handler, queues the request, or rejects it with 503. The caller must be on the connection's event loop. */
    static void submit(Object route, RequestContext request, NettyResponseWriter response, Consumer<ResponseWriter> handler) {
        var exchange = new Exchange(request, response, handler);
        if (ADMISSION.arrive(exchange, route, EventLoopTurn.isLong(exchange.loop))) {
            exchange.tasks.runHere(exchange::handle);
        }
    }

    private static Admission.Limits readLimits() {
        Runtime jvm = Runtime.getRuntime();
        return new Admission.Limits(
            Integer.getInteger("aether-infra.max-concurrent-requests", 0),
            TimeUnit.SECONDS.toNanos(Integer.getInteger("aether-infra.request-timeout-seconds", 65)),
            jvm.maxMemory() / 8,
            jvm.availableProcessors());
    }

    private static final class Exchange extends Ticket implements ResponseWriter {
        private final String id;
        private final ResponseWriter response;
        private final Consumer<ResponseWriter> handler;
        private final Executor loop;
        private final Tasks tasks = new Tasks();

        Exchange(RequestContext request, NettyResponseWriter response, Consumer<ResponseWriter> handler) {
            super(BYTES_OF_HEADERS + request.body().length);
            this.id = request.requestId();
            this.response = response;
            this.handler = handler;
            this.loop = response.ctx.executor();
        }

        @Override
        protected void start() {
            tasks.start(() -> InvocationContext.runWithRequestId(id, this::handle));
        }

        @Override
        protected void reject() {
            try {
                loop.execute(() -> response.header("Retry-After", "1").header(HEADER, "1").write(HttpStatus.SERVICE_UNAVAILABLE, REJECTION, PROBLEM));
            } catch (RejectedExecutionException _) {
                // The server has stopped, and closed the connection.
            }
        }

        @Override
        protected boolean isComputing() {
            return tasks.isAnyRunnable();
        }

        private void handle() {
            try {
                handler.accept(this);
            } catch (Throwable error) {
                SliceRouter.log.error("Error handling request " + id, error);
                error(HttpStatus.INTERNAL_SERVER_ERROR, "Internal Server Error");
            }
        }

        @Override
        public ResponseWriter header(String name, String value) {
            response.header(name, value);
            return this;
        }

        /** Frees the request's slot before it responds, so that the slot is available for the client's next request. */
        @Override
        public void write(HttpStatus status, byte[] body, ContentType type) {
            ADMISSION.finish(this, Statuses.findExactCode(status.code()) < CLIENT_ERROR);
            response.write(status, body, type);
        }
    }
}
