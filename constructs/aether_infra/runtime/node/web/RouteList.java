package aetherinfra.web;

import java.util.List;
import java.util.stream.Stream;

/// The entries of `public_routes`. `cluster/public_routes.py` has the format and the same matching.
public final class RouteList {
    /// Stands for a parameter in a template. No literal segment contains a slash.
    public static final String PARAMETER = "/";
    private static final String ANY = "*";

    private final List<Entry> entries;

    public RouteList(String text) {
        entries = Stream.of(text.split(",")).filter(each -> each.matches("([A-Z]+|\\*) /\\S*")).map(Entry::parse).toList();
    }

    public boolean covers(String method, List<String> template) {
        return entries.stream().anyMatch(each -> each.covers(method, template));
    }

    private record Entry(String method, List<String> segments, boolean isPrefix) {
        static Entry parse(String text) {
            var parts = text.split(" ");
            var segments = Segments.split(parts[1]).stream().map(each -> each.contains("{") ? PARAMETER : each).toList();
            var isPrefix = !segments.isEmpty() && segments.getLast().equals(ANY);
            return new Entry(parts[0], isPrefix ? segments.subList(0, segments.size() - 1) : segments, isPrefix);
        }

        boolean covers(String routeMethod, List<String> template) {
            var compared = isPrefix ? Math.min(segments.size(), template.size()) : template.size();
            return (method.equals(ANY) || method.equals(routeMethod)) && template.subList(0, compared).equals(segments);
        }
    }
}
