package aetherinfra.web;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.net.URLDecoder;
import java.net.URLEncoder;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// Splits and encodes the paths of URLs.
public final class Segments {
    private static final Pattern MISREAD = Pattern.compile("[%/?]|\\p{javaWhitespace}\\z");
    private static final Pattern INVALID_ESCAPE = Pattern.compile("%(?!\\p{XDigit}{2})");

    private Segments() {}

    public static boolean hasInvalidEscape(String url) {
        return INVALID_ESCAPE.matcher(url).find();
    }

    /// Encodes a path so that the characters that Aether would misread are still encoded after it has decoded the path once.
    public static String protect(String encodedPath) {
        if (encodedPath.chars().allMatch(each -> each > ' ' && each != '%')) {
            return encodedPath;
        }
        return Stream.of(encodedPath.split("/", -1))
                .map(segment -> encode(MISREAD.matcher(decode(segment)).replaceAll(match -> encode(match.group()))))
                .collect(Collectors.joining("/"));
    }

    /// Unlike in a query, a plus sign stands for itself.
    public static String decode(String text) {
        return URLDecoder.decode(text.replace("+", "%2B"), UTF_8);
    }

    /// Omits the empty segments.
    static List<String> split(String path) {
        return Stream.of(path.split("/")).filter(each -> !each.isEmpty()).toList();
    }

    private static String encode(String text) {
        return URLEncoder.encode(text, UTF_8).replace("+", "%20");
    }
}
