package repairs.web;

import java.util.Map;
import java.util.regex.Pattern;
import org.pragmatica.aether.http.adapter.ErrorMapper;
import org.pragmatica.aether.http.adapter.SliceRouter;
import org.pragmatica.aether.http.handler.HttpRequestContext;
import org.pragmatica.aether.http.handler.HttpResponseData;
import org.pragmatica.http.routing.HttpError;
import org.pragmatica.http.routing.HttpStatus;
import org.pragmatica.http.routing.ParameterError;
import org.pragmatica.http.routing.ProblemDetail;
import org.pragmatica.json.JsonMapper;
import org.pragmatica.lang.Cause;
import org.pragmatica.lang.Option;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.Result;
import org.pragmatica.lang.type.TypeToken;
import org.pragmatica.lang.utils.Causes;

/** Gives a client's mistake status 400, and keeps exceptions in the log, where they have the request's id. */
public final class Errors {
    private static final String BAD_BODY = "The body is not valid JSON for this route";
    /** How Aether describes a type that Jackson can never read, which is not the client's fault. */
    private static final String BAD_TYPE = ", got invalid definition";
    /**
     * Aether turns an exception into a cause whose message is the stack trace, and only that text survives a call between
     * slices. The JVM omits the frames of an exception that it throws often.
     */
    private static final Pattern STACK_TRACE = Pattern.compile("\\n\\tat |\\bjava\\.lang\\.\\w+Exception\\n");
    private static final JsonMapper JSON = JsonMapper.defaultJsonMapper();

    /** Only the request's body passes here, so a slice's own JSON error stays a server error. */
    public static Result<?> readBody(JsonMapper mapper, byte[] body, TypeToken<?> type) {
        Result<?> read = mapper.readBytes(body, type);
        if (read instanceof Result.Failure<?> failure) {
            Cause cause = failure.cause();
            return cause.message().contains(BAD_TYPE) ? read : rejectBody(Causes.cause(BAD_BODY, Option.some(cause)));
        }
        return read.unwrap() == null ? rejectBody(Causes.cause(BAD_BODY)) : read;
    }

    /** The router logs the cause itself. */
    public static HttpError map(ErrorMapper mapper, Cause cause) {
        // The errors of a request's parameters arrive as one composite cause.
        if (cause.stream().findFirst().orElse(cause) instanceof ParameterError mistake) {
            return HttpStatus.BAD_REQUEST.with(mistake);
        }
        return hideStackTrace(mapper.map(cause));
    }

    /** A router that always responds, whatever the given one throws or returns. */
    static SliceRouter guard(SliceRouter router) {
        return request -> {
            try {
                return router.handle(request).fold(result -> Promise.success(toResponse(result, request)));
            } catch (Throwable error) {
                return Promise.success(reportThrown(error, request));
            }
        };
    }

    static HttpResponseData reportThrown(Throwable error, HttpRequestContext request) {
        return report(Causes.fromThrowable(error), request);
    }

    private static HttpResponseData toResponse(Result<HttpResponseData> result, HttpRequestContext request) {
        if (result instanceof Result.Failure<?> failure) {
            return report(failure.cause(), request);
        }
        return result.unwrap() != null ? result.unwrap() : report(Causes.cause("The router returned no response"), request);
    }

    private static HttpResponseData report(Cause cause, HttpRequestContext request) {
        SliceRouter.log.error("[requestId={}] {} {} failed: {}", request.requestId(), request.method(), request.path(), cause.message());
        HttpError error = hideStackTrace(HttpStatus.INTERNAL_SERVER_ERROR.with(cause));
        byte[] body = JSON.writeAsBytes(ProblemDetail.fromHttpError(error, request.path(), request.requestId())).unwrap();
        return new HttpResponseData(500, Map.of("Content-Type", "application/problem+json"), body);
    }

    /** The client sees the message of the error's direct source. */
    private static HttpError hideStackTrace(HttpError error) {
        String detail = error.source().or(error).message();
        return detail != null && STACK_TRACE.matcher(detail).find() ? error.status().with(error.status().message()) : error;
    }

    private static Result<?> rejectBody(Cause cause) {
        return Result.failure(HttpStatus.BAD_REQUEST.with(cause));
    }
}
