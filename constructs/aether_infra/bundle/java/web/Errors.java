package repairs.web;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.netty.handler.codec.http.HttpHeaderValidationUtil;
import io.netty.handler.codec.http.HttpResponseStatus;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import java.util.regex.Pattern;
import org.pragmatica.aether.http.AppHttpServerImpl;
import org.pragmatica.aether.http.adapter.ErrorMapper;
import org.pragmatica.aether.http.adapter.SliceRouter;
import org.pragmatica.aether.http.adapter.SliceRouter$1sliceRouter;
import org.pragmatica.aether.http.handler.HttpRequestContext;
import org.pragmatica.aether.http.handler.HttpResponseData;
import org.pragmatica.http.routing.ContentType;
import org.pragmatica.http.routing.HttpError;
import org.pragmatica.http.routing.HttpStatus;
import org.pragmatica.http.routing.ParameterError;
import org.pragmatica.http.routing.ProblemDetail;
import org.pragmatica.http.server.ResponseWriter;
import org.pragmatica.json.JsonMapper;
import org.pragmatica.lang.Cause;
import org.pragmatica.lang.Option;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.Result;
import org.pragmatica.lang.utils.Causes;

/** Logs exceptions and the cause of every 5xx response, and hides them from the client, which gets only the request's id. */
public final class Errors {
    private static final int SERVER_ERROR = 500;
    /**
     * Recognizes an exception by its text. Aether turns it into a cause whose message is the stack trace, and only that text
     * survives a call between slices. The JVM omits the frames of an exception that it throws often.
     */
    private static final Pattern STACK_TRACE = Pattern.compile("\\n\\tat |\\bjava\\.lang\\.\\w+Exception\\n");
    private static final JsonMapper JSON = JsonMapper.defaultJsonMapper();

    /** Converts a handler's failure to the error that the client may see. The router has the cause, and logs it. */
    public static HttpError map(ErrorMapper mapper, Cause cause) {
        // The errors of a request's parameters arrive as one composite cause.
        if (cause.stream().findFirst().orElse(cause) instanceof ParameterError mistake) {
            return HttpStatus.BAD_REQUEST.with(mistake);
        }
        HttpError error = SliceErrors.map(mapper, cause);
        // The client sees the message of the error's direct source.
        String detail = String.valueOf(error.source().or(error).message());
        boolean isPrivate = error.status().code() >= SERVER_ERROR || STACK_TRACE.matcher(detail).find();
        return isPrivate ? error.status().with(error.status().message()) : error;
    }

    /** Keeps the reason why a result cannot be written as JSON, which Aether drops. `guard` then moves the reason to the log. */
    public static HttpResponseData serialize(SliceRouter$1sliceRouter router, Object value, ContentType type) {
        HttpResponseData response = router.successToResponse(value, type);
        boolean hasFailed = response.statusCode() == SERVER_ERROR;
        return hasFailed && router.jsonMapper().writeAsBytes(value) instanceof Result.Failure<?> failure ? reveal(failure.cause()) : response;
    }

    /** Sends an error of the server itself, such as a failure to forward. The detail of a 5xx error goes only to the log. */
    public static void sendProblem(AppHttpServerImpl server, ResponseWriter response, HttpStatus status, String detail, String path, String id) {
        boolean isPrivate = status.code() >= SERVER_ERROR;
        if (isPrivate) {
            SliceRouter.log.warn("[requestId={}] {} -> {} {}", id, path, status.code(), detail);
        }
        server.sendProblem(response, status, isPrivate ? status.message() : detail, path, id);
    }

    /** Wraps a router so that it always responds, even if it throws, fails or returns null. */
    static SliceRouter guard(SliceRouter router) {
        return request -> {
            try {
                return router.handle(request).fold(result -> Promise.success(conceal(toResponse(result), request)));
            } catch (Throwable error) {
                return Promise.success(reportThrown(error, request));
            }
        };
    }

    static HttpResponseData reportThrown(Throwable error, HttpRequestContext request) {
        return conceal(reveal(Causes.fromThrowable(error)), request);
    }

    private static HttpResponseData toResponse(Result<HttpResponseData> result) {
        if (result instanceof Result.Failure<?> failure) {
            return reveal(failure.cause());
        }
        HttpResponseData response = result.unwrap();
        if (response == null) {
            return reveal(Causes.cause("The router returned no response"));
        }
        return hasValidHeaders(response) ? response : reveal(Causes.cause("A header of the response has an invalid character, such as a line break"));
    }

    /** Netty throws an exception for an invalid header, which would leave the request without a response. */
    private static boolean hasValidHeaders(HttpResponseData response) {
        for (var header : response.headers().entrySet()) {
            String name = header.getKey();
            if (name.isEmpty() || HttpHeaderValidationUtil.validateToken(name) >= 0 || HttpHeaderValidationUtil.validateValidHeaderValue(header.getValue()) >= 0) {
                return false;
            }
        }
        return true;
    }

    private static HttpResponseData reveal(Cause cause) {
        return new HttpResponseData(SERVER_ERROR, Map.of(), String.valueOf(cause.message()).getBytes(UTF_8));
    }

    /** Logs and replaces the body of a 5xx response. Headers such as Retry-After stay. */
    private static HttpResponseData conceal(HttpResponseData response, HttpRequestContext request) {
        int code = Statuses.makeValid(response.statusCode());
        if (code < SERVER_ERROR) {
            return response;
        }
        String title = HttpResponseStatus.valueOf(code).reasonPhrase();
        var problem = new ProblemDetail("about:blank", title, code, Option.some(title), Option.some(request.path()), request.requestId());
        byte[] body = JSON.writeAsBytes(problem).unwrap();
        // The bodies are equal if `map` has already hidden the cause. The router has then logged it.
        if (Arrays.equals(body, response.body())) {
            return response;
        }
        String cause = new String(response.body(), UTF_8);
        SliceRouter.log.error("[requestId={}] {} {} failed: {}", request.requestId(), request.method(), request.path(), cause);
        var headers = new HashMap<>(response.headers());
        headers.keySet().removeIf(name -> name.matches("(?i)content-.*"));
        headers.put("Content-Type", "application/problem+json");
        return new HttpResponseData(code, headers, body);
    }
}
