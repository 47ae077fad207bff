package aetherinfra.supervisor;

import static aetherinfra.supervisor.Tests.*;

import module java.base;

final class ParsersTest {
    private static Json randomJson(Random random, int depth) {
        return new Json(switch (random.nextInt(depth == 0 ? 4 : 6)) {
            case 0 -> null;
            case 1 -> random.nextBoolean();
            case 2 -> BigDecimal.valueOf(random.nextLong(), random.nextInt(-30, 30));
            case 3 -> randomText(random);
            case 4 -> Stream.generate(() -> randomJson(random, depth - 1)).limit(random.nextInt(4)).toList();
            default -> Stream.generate(() -> randomText(random)).limit(random.nextInt(4)).distinct()
                    .collect(Collectors.toMap(name -> name, _ -> randomJson(random, depth - 1)));
        });
    }

    private static String randomText(Random random) {
        var letters = "ab\"\\/\n\t\0 é€😀{}[]:,".codePoints().toArray();
        return random.ints(random.nextInt(6), 0, letters.length).mapToObj(index -> Character.toString(letters[index])).collect(Collectors.joining());
    }

    private static String damage(String text, Random random) {
        int position = random.nextInt(text.length());
        return text.substring(0, position) + randomText(random) + text.substring(Math.min(text.length(), position + random.nextInt(3)));
    }

    static void testJsonSurvivesFormattingAndDamageIsOnlyAnIoException() throws IOException {
        var random = new Random(1);
        for (int round = 0; round < 1000; round++) {
            var json = randomJson(random, 3);
            equal(json, Json.parse(" " + Json.format(json) + "\n"));
            try {
                Json.parse(damage(Json.format(json), random));
            } catch (IOException _) {
                // Any other exception fails the test.
            }
        }
    }

    static void testInvalidJsonIsRejected() throws IOException {
        for (var text : List.of("", "{", "[1,]", "[,1]", "{\"a\":1,}", "{\"a\" 1}", "01", "\"\\x\"", "\"\\u12g4\"", "nul", "1 2", "[".repeat(10_000))) {
            fails(IOException.class, () -> Json.parse(text));
        }
        equal("/\b\f\r\té", Json.parse("\"\\/\\b\\f\\r\\t\\u00E9\"").text());
        equal(List.of(), Json.parse("{}").get("slices").get("more").texts());
    }

    static void testARecordIsKeptAsItIsOrRejectedAndNoPathLeavesItsDirectory() throws IOException {
        var text = "1799532950;current com.example:app:1.0 com.example:web:1.0 3 1 0a1b com.example:web:1.0-aether-infra-0a1b2c3d"
                + ";previous com.example:app:0.9 com.example:app:0.9 0 0 - com.example:app:0.9";
        equal(text, Desired.parse(text + "\n").toString());
        equal("com/example/app/0.9/app-0.9.jar", Desired.parse(text).rows().getLast().path());
        fails(IOException.class, () -> Desired.parse("1;current g:a:1 g:a:1 0 0 - g:..:1"));
        var random = new Random(2);
        for (int round = 0; round < 1000; round++) {
            try {
                var record = Desired.parse(damage(text, random));
                equal(record, Desired.parse(record.toString()));
                record.rows().forEach(row -> check(Path.of("/data").resolve(row.path()).normalize().startsWith("/data/"), row));
            } catch (IOException _) {
                // Any other exception fails the test.
            }
        }
    }

    static void testALockWithoutALifetimeExpiresToo() {
        equal(20, SharedKeys.lifetimeOf("hold 17 20"));
        equal(60, SharedKeys.lifetimeOf("hold"));
    }

    static void testMetricsOmitUnboundedSeriesAndShowAFullHeap() {
        equal("a{route=\"/ping\"} 1\n", Metrics.select("a{route=\"/ping\"} 1\na{route=\"/repository/x\"} 1\na{route=\"/b/g:a:1\"} 1\n"));
        check(Metrics.isHeapFull("jvm_gc_max_data_size_bytes{a=\"b\"} 1.0E9\njvm_gc_live_data_size_bytes 8.1E8\n"), "81 %");
        check(!Metrics.isHeapFull("jvm_gc_max_data_size_bytes 1.0E9\njvm_gc_live_data_size_bytes 7.9E8\n") && !Metrics.isHeapFull(""), "79 %");
    }
}
