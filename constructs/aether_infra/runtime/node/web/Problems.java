package aetherinfra.web;

import io.netty.handler.codec.http.HttpResponseStatus;
import org.pragmatica.http.ContentCategory;
import org.pragmatica.http.ContentType;
import org.pragmatica.http.ProblemDetail;
import org.pragmatica.json.JsonMapper;
import org.pragmatica.lang.Option;

/// The body of an error response (RFC 9457) that says only the status and the request's id.
final class Problems {
    static final ContentType TYPE = ContentType.contentType("application/problem+json", ContentCategory.JSON);
    private static final JsonMapper JSON = JsonMapper.defaultJsonMapper();

    private Problems() {}

    static byte[] describe(int status, String path, String id) {
        var title = HttpResponseStatus.valueOf(status).reasonPhrase();
        return JSON.writeAsBytes(new ProblemDetail("about:blank", title, status, Option.some(title), Option.some(path), id)).unwrap();
    }
}
