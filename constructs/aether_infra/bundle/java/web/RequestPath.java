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
    /** Carries a path that has an encoded slash, even to another node, because Aether keeps only the decoded path. */
    static final String HEADER = "x-aether-infra-path";

    static RequestPath of(RequestContext request) {
        String text = request.path();
        for (String encoded : request.headers().getAll(HEADER)) {
            // The header is verified, because a node without these repairs forwards whatever a client has sent.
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
        if (uri.indexOf('%') < 0) {
            return true;
        }
        try {
            var decoder = new QueryStringDecoder(uri);
            decoder.path();
            decoder.parameters();
            return true;
        } catch (IllegalArgumentException _) {
            return false;
        }
    }

    /** Whether the path equals a published prefix or lies below it. The prefix ends with a slash, which the path may omit. */
    boolean isAtOrBelow(String prefix) {
        return text.startsWith(prefix) || text.length() == prefix.length() - 1 && prefix.startsWith(text);
    }

    /** Whether a router could interpret the path differently, by decoding, trimming or normalizing it. */
    boolean isAmbiguous() {
        return text.contains("//") || segments.stream().anyMatch(each -> each.matches("(?s)\\.\\.?|\\s.*|.*\\s|.*[/\\\\?#;%].*"));
    }

    private static String decode(String encoded) {
        return new QueryStringDecoder(encoded).path();
    }
}
