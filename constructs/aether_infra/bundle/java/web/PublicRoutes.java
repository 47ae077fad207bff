package repairs.web;

import java.util.List;
import java.util.stream.Stream;

/** The routes that `public_routes` allows without credentials. cluster/public_routes.py has the format and the same matching. */
final class PublicRoutes {
    private static final String ANY = "*";
    private static final List<Entry> ENTRIES = Stream.of(System.getenv().getOrDefault("AETHER_INFRA_PUBLIC_ROUTES", "").split(","))
        .filter(text -> text.matches("([A-Z]+|\\*) /\\S*"))
        .map(Entry::parse)
        .toList();

    static boolean contains(String method, List<String> template) {
        for (Entry each : ENTRIES) {
            if (each.covers(method, template)) {
                return true;
            }
        }
        return false;
    }

    private record Entry(String method, List<String> segments, boolean isPrefix) {
        static Entry parse(String text) {
            String[] parts = text.split(" ");
            List<String> segments = RequestPath.split(parts[1]);
            boolean isPrefix = !segments.isEmpty() && segments.getLast().equals(ANY);
            if (isPrefix) {
                segments.removeLast();
            }
            segments.replaceAll(each -> each.contains("{") ? Endpoint.PARAMETER : each);
            return new Entry(parts[0], segments, isPrefix);
        }

        boolean covers(String routeMethod, List<String> template) {
            int compared = isPrefix ? Math.min(segments.size(), template.size()) : template.size();
            return (method.equals(ANY) || method.equals(routeMethod)) && template.subList(0, compared).equals(segments);
        }
    }
}
