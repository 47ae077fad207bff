package repairs.web;

import io.netty.handler.codec.http.HttpResponseStatus;
import org.pragmatica.aether.http.AppHttpServerImpl;
import org.pragmatica.aether.http.handler.HttpResponseData;
import org.pragmatica.http.server.ResponseWriter;

/** Sends the status that a slice has chosen. Aether's server knows only 22 status codes, and turns all others into 500. */
public final class Statuses {
    private static final ScopedValue<Integer> CHOSEN = ScopedValue.newInstance();

    public static void send(AppHttpServerImpl server, ResponseWriter response, HttpResponseData data, String id) {
        if (data.statusCode() == 200) {
            server.sendResponse(response, data, id);
        } else {
            ScopedValue.where(CHOSEN, makeValid(data.statusCode())).run(() -> server.sendResponse(response, data, id));
        }
    }

    public static HttpResponseStatus toNetty(int code) {
        return HttpResponseStatus.valueOf(findExactCode(code));
    }

    static int makeValid(int code) {
        return code >= 200 && code < 600 ? code : 500;
    }

    static int findExactCode(int code) {
        return code == 500 ? CHOSEN.orElse(code) : code;
    }
}
