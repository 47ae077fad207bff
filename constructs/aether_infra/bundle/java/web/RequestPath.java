package repairs.web;

import io.netty.handler.codec.http.QueryStringDecoder;
import java.util.ArrayList;
import java.util.List;
import org.pragmatica.http.server.RequestContext;

/**
 * The path of a request.
 *
 * @param text the decoded path, in which an encoded slash looks like any other
 * @param segments its decoded segments, without the empty ones. A segment can contain a slash
 */
record RequestPath(String text, List<String> segments) {
    /** Carries the encoded path, also to another node, if it contains an encoded slash. Aether keeps only the decoded one. */
    static final String HEADER = "x-aether-infra-path";

    static RequestPath of(RequestContext request) {
        String text = request.path();
        for (String encoded : request.headers().getAll(HEADER)) {
            // A node without these repairs passes on whatever a client has sent.
            if (isDecodable(encoded) && decode(encoded).equals(text)) {
                return new RequestPath(text, split(encoded).stream().map(RequestPath::decode).toList());
            }
        }
        return new RequestPath(text, split(text));
    }

    static List<String> split(String path) {
        var segments = new ArrayList<String>();
        for (String segment : path.split("/")) {
            if (!segment.isEmpty()) {
                segments.add(segment);
            }
        }
        return segments;
    }

    static boolean isDecodable(String uri) {
        try {
            var decoder = new QueryStringDecoder(uri);
            decoder.path();
            decoder.parameters();
            return true;
        } catch (IllegalArgumentException _) {
            return false;
        }
    }

    /** Whether the path is a published prefix, which ends with a slash, or lies below it. */
    boolean isAtOrBelow(String prefix) {
        return text.startsWith(prefix) || text.length() == prefix.length() - 1 && prefix.startsWith(text);
    }

    /** Whether a router could read it in another way, by decoding, trimming or resolving it. */
    boolean isAmbiguous() {
        return text.contains("//") || segments.stream().anyMatch(each -> each.matches("(?s)\\.\\.?|\\s.*|.*\\s|.*[/\\\\?#;%].*"));
    }

    private static String decode(String encoded) {
        return new QueryStringDecoder(encoded).path();
    }
}
