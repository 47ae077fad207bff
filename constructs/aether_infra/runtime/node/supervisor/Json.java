package aetherinfra.supervisor;

import module java.base;

/**
 * A JSON value (RFC 8259). The JDK has no parser, and the supervisor must not depend on the libraries in Aether's JAR.
 *
 * <p>A missing value reads as empty, because Aether omits empty lists.
 */
record Json(Object value) {
    static final Json MISSING = new Json(null);
    private static final int MAX_DEPTH = 50;
    private static final Pattern LITERAL = Pattern.compile("true|false|null|-?(0|[1-9][0-9]*)(\\.[0-9]+)?([eE][-+]?[0-9]{1,4})?");

    static Json parse(String text) throws IOException {
        var parser = new Parser(text);
        var json = parser.value(0);
        if (parser.peek() != -1) {
            throw parser.error();
        }
        return json;
    }

    /** Formats maps, collections, strings, numbers and booleans. */
    static String format(Object value) {
        return switch (value) {
            case null -> "null";
            case Json json -> format(json.value);
            case Map<?, ?> map -> map.entrySet().stream()
                    .map(entry -> format(entry.getKey()) + ":" + format(entry.getValue()))
                    .collect(Collectors.joining(",", "{", "}"));
            case Collection<?> items -> items.stream().map(Json::format).collect(Collectors.joining(",", "[", "]"));
            case Number _, Boolean _ -> value.toString();
            default -> '"' + escape(value.toString()) + '"';
        };
    }

    /** Escapes the content of a string. The result is also valid in a basic string of TOML. */
    static String escape(String text) {
        var escaped = new StringBuilder();
        for (char each : text.toCharArray()) {
            if (each == '"' || each == '\\') {
                escaped.append('\\').append(each);
            } else if (each == '\n') {
                escaped.append("\\n");
            } else if (Character.isISOControl(each)) {
                escaped.append("\\u").append(HexFormat.of().toHexDigits(each));
            } else {
                escaped.append(each);
            }
        }
        return escaped.toString();
    }

    Json get(String name) {
        return value instanceof Map<?, ?> map && map.get(name) instanceof Json json ? json : MISSING;
    }

    Stream<String> names() {
        return value instanceof Map<?, ?> map ? map.keySet().stream().map(String.class::cast) : Stream.empty();
    }

    Stream<Json> items() {
        return value instanceof List<?> list ? list.stream().map(Json.class::cast) : Stream.empty();
    }

    List<String> texts() {
        return items().map(Json::text).toList();
    }

    String text() {
        return value instanceof String text ? text : "";
    }

    int number() {
        return value instanceof Number number ? number.intValue() : 0;
    }

    boolean isTrue() {
        return Boolean.TRUE.equals(value);
    }

    private static final class Parser {
        private final String text;
        private int position;

        Parser(String text) {
            this.text = text;
        }

        Json value(int depth) throws IOException {
            if (depth > MAX_DEPTH) {
                throw error();
            }
            return new Json(switch (peek()) {
                case '{' -> object(depth + 1);
                case '[' -> array(depth + 1);
                case '"' -> string();
                default -> literal();
            });
        }

        private Map<String, Json> object(int depth) throws IOException {
            var members = new LinkedHashMap<String, Json>();
            expect('{');
            while (!accept('}')) {
                if (!members.isEmpty()) {
                    expect(',');
                }
                var name = string();
                expect(':');
                members.put(name, value(depth));
            }
            return members;
        }

        private List<Json> array(int depth) throws IOException {
            var items = new ArrayList<Json>();
            expect('[');
            while (!accept(']')) {
                if (!items.isEmpty()) {
                    expect(',');
                }
                items.add(value(depth));
            }
            return items;
        }

        private String string() throws IOException {
            var string = new StringBuilder();
            expect('"');
            for (char each = next(); each != '"'; each = next()) {
                string.append(each == '\\' ? escaped() : each);
            }
            return string.toString();
        }

        private char escaped() throws IOException {
            char letter = next();
            if (letter == 'u') {
                var digits = new String(new char[] {next(), next(), next(), next()});
                if (digits.chars().allMatch(HexFormat::isHexDigit)) {
                    return (char) HexFormat.fromHexDigits(digits);
                }
            }
            int index = "\"\\/bfnrt".indexOf(letter);
            if (index < 0) {
                throw error();
            }
            return "\"\\/\b\f\n\r\t".charAt(index);
        }

        private Object literal() throws IOException {
            var match = LITERAL.matcher(text).region(position, text.length());
            if (!match.lookingAt()) {
                throw error();
            }
            position = match.end();
            return switch (match.group()) {
                case "true" -> true;
                case "false" -> false;
                case "null" -> null;
                default -> new BigDecimal(match.group());
            };
        }

        /** The next character that is not white space, or -1 at the end. */
        int peek() {
            while (position < text.length() && " \t\r\n".indexOf(text.charAt(position)) >= 0) {
                position++;
            }
            return position < text.length() ? text.charAt(position) : -1;
        }

        private char next() throws IOException {
            if (position == text.length()) {
                throw error();
            }
            return text.charAt(position++);
        }

        private boolean accept(char expected) {
            boolean isNext = peek() == expected;
            if (isNext) {
                position++;
            }
            return isNext;
        }

        private void expect(char expected) throws IOException {
            if (!accept(expected)) {
                throw error();
            }
        }

        IOException error() {
            return new IOException("invalid JSON at character " + position);
        }
    }
}
