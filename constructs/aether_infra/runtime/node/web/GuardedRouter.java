package aetherinfra.web;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.netty.handler.codec.http.HttpHeaderValidationUtil;
import java.util.HashMap;
import java.util.Map;
import java.util.regex.Pattern;
import org.pragmatica.aether.http.adapter.SliceRouter;
import org.pragmatica.aether.http.handler.HttpRequestContext;
import org.pragmatica.aether.http.handler.HttpResponseData;
import org.pragmatica.lang.Cause;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.Result;
import org.pragmatica.lang.utils.Causes;

/// A router that always responds, and never reveals an exception or the cause of a 5xx status.
///
/// Aether calls the interface's other methods only when it publishes a slice's own router.
record GuardedRouter(SliceRouter router) implements SliceRouter {
    /// Carries the status to the connection. No client sees this header.
    static final String STATUS = "x-aether-infra-status";

    /// Recognizes an exception in JSON, because Aether turns it into a cause whose message is the stack trace. The JVM omits
    /// the frames of an exception that it throws often.
    private static final Pattern STACK_TRACE = Pattern.compile("\\\\n\\\\tat |\\bjava\\.lang\\.\\w+Exception\\\\n");

    @Override
    public Promise<HttpResponseData> handle(HttpRequestContext request) {
        try {
            return router.handle(request).fold(result -> Promise.success(respond(result, request)));
        } catch (Throwable error) {
            return Promise.success(report(Causes.fromThrowable(error), request));
        }
    }

    private HttpResponseData respond(Result<HttpResponseData> result, HttpRequestContext request) {
        if (result instanceof Result.Failure<?> failure) {
            return report(failure.cause(), request);
        }
        var response = result.unwrap();
        if (response == null || response.statusCode() < 200 || response.statusCode() > 599) {
            return report(Causes.cause("The router returned no response with a valid status"), request);
        }
        if (!response.headers().entrySet().stream().allMatch(GuardedRouter::isValid)) {
            return report(Causes.cause("A header of the response has an invalid character, such as a line break"), request);
        }
        return isPrivate(response) ? conceal(response, request) : withStatus(response.statusCode(), response.headers(), response.body());
    }

    private static boolean isValid(Map.Entry<String, String> header) {
        return header.getKey() instanceof String name && !name.isEmpty() && HttpHeaderValidationUtil.validateToken(name) < 0
                && header.getValue() instanceof String value && HttpHeaderValidationUtil.validateValidHeaderValue(value) < 0;
    }

    private static boolean isPrivate(HttpResponseData response) {
        var status = response.statusCode();
        return status >= 500 || status >= 400 && STACK_TRACE.matcher(new String(response.body(), UTF_8)).find();
    }

    /// Aether's own router has already logged the cause. Headers such as Retry-After stay.
    private HttpResponseData conceal(HttpResponseData response, HttpRequestContext request) {
        if (Internals.findAuthor(router).isEmpty()) {
            log(new String(response.body(), UTF_8), request);
        }
        return describe(response.statusCode(), response.headers(), request);
    }

    private static HttpResponseData report(Cause cause, HttpRequestContext request) {
        log(cause.message(), request);
        return describe(cause.isTransient() ? 503 : 500, Map.of(), request);
    }

    private static void log(String cause, HttpRequestContext request) {
        SliceRouter.log.error("[requestId={}] {} {} failed: {}", request.requestId(), request.method(), request.path(), cause);
    }

    private static HttpResponseData describe(int status, Map<String, String> original, HttpRequestContext request) {
        var headers = new HashMap<>(original);
        headers.keySet().removeIf(name -> name.matches("(?i)content-.*"));
        headers.put("Content-Type", Problems.TYPE.headerText());
        return withStatus(status, headers, Problems.describe(status, request.path(), request.requestId()));
    }

    private static HttpResponseData withStatus(int status, Map<String, String> original, byte[] body) {
        var headers = new HashMap<>(original);
        headers.put(STATUS, String.valueOf(status));
        return new HttpResponseData(status, headers, body);
    }
}
