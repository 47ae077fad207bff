package repairs.web;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.netty.buffer.Unpooled;
import io.netty.handler.codec.http.DefaultFullHttpResponse;
import io.netty.handler.codec.http.HttpResponse;
import io.netty.handler.codec.http.HttpResponseStatus;
import io.netty.handler.codec.http.HttpVersion;

/** What the handlers of a connection share about responses. */
final class Responses {
    private static final int CONTINUE = 100;

    /** Each request gets one final response, which "100 Continue" can precede. */
    static boolean isFinal(HttpResponse response) {
        return response.status().code() != CONTINUE;
    }

    /** An error after which the connection closes. */
    static HttpResponse createProblem(HttpResponseStatus status) {
        byte[] body = ("{\"title\":\"" + status.reasonPhrase() + "\",\"status\":" + status.code() + "}").getBytes(UTF_8);
        HttpResponse response = new DefaultFullHttpResponse(HttpVersion.HTTP_1_1, status, Unpooled.wrappedBuffer(body));
        response.headers().set("Content-Type", "application/problem+json").set("Content-Length", body.length).set("Connection", "close");
        return response;
    }

    /** The response to a request that has not run. */
    static HttpResponse createUnavailable() {
        HttpResponse response = createProblem(HttpResponseStatus.SERVICE_UNAVAILABLE);
        response.headers().set("Retry-After", "1");
        return response;
    }
}
