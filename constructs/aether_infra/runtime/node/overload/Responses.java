package aetherinfra.overload;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.netty.buffer.Unpooled;
import io.netty.channel.ChannelHandlerContext;
import io.netty.handler.codec.http.DefaultFullHttpResponse;
import io.netty.handler.codec.http.HttpResponse;
import io.netty.handler.codec.http.HttpResponseStatus;
import io.netty.handler.codec.http.HttpVersion;

/// Creates and classifies responses for the Netty handlers of a connection.
final class Responses {
    private static final int CONTINUE = 100;

    /// Each request gets one final response, which "100 Continue" can precede.
    static boolean isFinal(HttpResponse response) {
        return response.status().code() != CONTINUE;
    }

    static byte[] describe(HttpResponseStatus status) {
        return ("{\"title\":\"" + status.reasonPhrase() + "\",\"status\":" + status.code() + "}").getBytes(UTF_8);
    }

    /// Returns an error response for [#sendAndClose].
    static HttpResponse createProblem(HttpResponseStatus status) {
        byte[] body = describe(status);
        HttpResponse response = new DefaultFullHttpResponse(HttpVersion.HTTP_1_1, status, Unpooled.wrappedBuffer(body));
        response.headers().set("Content-Type", "application/problem+json").set("Content-Length", body.length).set("Connection", "close");
        return response;
    }

    /// Returns the 503 for a request that has not run, so the client may retry it.
    static HttpResponse createUnavailable() {
        HttpResponse response = createProblem(HttpResponseStatus.SERVICE_UNAVAILABLE);
        response.headers().set("Retry-After", "1");
        return response;
    }

    static void sendAndClose(ChannelHandlerContext context, HttpResponse response) {
        context.writeAndFlush(response).addListener(_ -> context.close());
    }
}
