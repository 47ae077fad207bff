import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.*;
import java.util.*;
import java.util.stream.IntStream;
import org.pragmatica.aether.resource.SpiResourceProvider;
import org.pragmatica.aether.resource.db.*;
import org.pragmatica.aether.slice.*;
import org.pragmatica.config.*;
import org.pragmatica.lang.*;

/// Runs the connectors that Aether's resource provider selects, without a node. Each line of the input is a command, whose fields are separated by tabs.
public final class Drivers {
    private static final List<Class<?>> TYPES = List.of(
        String.class, Boolean.class, Short.class, Integer.class, Long.class, BigInteger.class, BigDecimal.class, Float.class, Double.class,
        UUID.class, LocalDate.class, LocalTime.class, OffsetTime.class, LocalDateTime.class, OffsetDateTime.class, Instant.class);
    private static final Map<String, Class<? extends Object[]>> ARRAYS = Map.of(
        "Integer", Integer[].class, "Long", Long[][].class, "String", String[].class, "bytes", byte[][].class, "Instant", Instant[].class);
    private static SpiResourceProvider resources;
    private static ProvisioningContext slice;
    private static DatasourceConnectionProvider migrations;

    public static void main(String[] arguments) throws Exception {
        var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = input.readLine()) != null; ) {
            String[] fields = line.split("\t");
            String answer = run(fields).await().fold(cause -> "error: " + cause.message(), String::valueOf);
            System.out.println("answer " + HexFormat.of().formatHex(answer.getBytes(StandardCharsets.UTF_8)));
        }
        System.exit(0);
    }

    private static Promise<?> run(String[] fields) {
        String section = fields[1];
        if (fields[0].equals("load")) {
            var settings = ConfigurationProvider.builder().withTomlFile(Path.of(section)).build();
            ConfigService.setInstance(ProviderBasedConfigService.providerBasedConfigService(settings));
            if (resources != null) {
                resources.closeShared().await();
                migrations.releaseAll().await();
            }
            resources = SpiResourceProvider.spiResourceProvider();
            slice = ProvisioningContext.provisioningContext().withExtension(ConfigurationProvider.class, settings);
            migrations = DatasourceConnectionProvider.datasourceConnectionProvider();
            return Promise.success("loaded");
        }
        String sql = fields[2];
        Object[] parameters = Arrays.stream(fields).skip(3).map(Drivers::parse).toArray();
        RowMapper<String> text = row -> row.getString("v");
        return switch (fields[0]) {
            case "query" -> resources.provide(SqlConnector.class, section, slice).flatMap(db -> db.queryOne(sql, text, parameters));
            case "pgsql" -> resources.provide(PgSqlConnector.class, section, slice).flatMap(db -> db.queryOne(sql, text));
            case "listen" -> resources.provide(PgNotificationSubscriber.class, sql, slice).map(_ -> "listening");
            case "array" -> resources.provide(SqlConnector.class, section, slice)
                .flatMap(db -> db.queryOne(sql, row -> row.getObject("v", ARRAYS.get(parameters[0])).map(Arrays::deepToString)));
            case "retry" -> resources.provide(SqlConnector.class, section, slice).flatMap(db -> db.update(sql))
                .map(String::valueOf).recover(cause -> cause.getClass().getSimpleName() + (cause.isTransient() ? ", transient" : ""));
            case "ignore" -> resources.provide(SqlConnector.class, section, slice)
                .flatMap(db -> db.transactional(tx -> tx.update(sql).recover(_ -> 0)));
            case "migrate" -> migrations.connector(section).flatMap(db -> db.transactional(tx -> tx.queryOne(sql, text)));
            case "update" -> resources.provide(SqlConnector.class, section, slice).flatMap(db -> db.update(sql));
            case "read" -> resources.provide(SqlConnector.class, section, slice)
                .flatMap(db -> db.queryList(sql, row -> Result.success(readAll(row)))).map(rows -> String.join("\u001e", rows));
            case "fill" -> resources.provide(SqlConnector.class, section, slice)
                .flatMap(db -> Promise.allOf(IntStream.range(0, (Integer) parameters[0]).mapToObj(_ -> db.queryList(sql, text).map(List::getFirst)).toList()))
                .map(results -> String.join("\n", results.stream().map(each -> each.fold(Cause::message, value -> value)).toList()));
            default -> throw new IllegalArgumentException(fields[0]);
        };
    }

    /// Lists the getters that succeed, as NAME=VALUE.
    private static String readAll(RowMapper.RowAccessor row) {
        Map<String, java.util.function.Supplier<Result<?>>> getters = new LinkedHashMap<>();
        getters.put("getString", () -> row.getString("v"));
        getters.put("getInt", () -> row.getInt("v"));
        getters.put("getLong", () -> row.getLong("v"));
        getters.put("getDouble", () -> row.getDouble("v"));
        getters.put("getBoolean", () -> row.getBoolean("v"));
        getters.put("getBytes", () -> row.getBytes("v").map(HexFormat.of()::formatHex));
        TYPES.forEach(type -> getters.put(type.getSimpleName(), () -> row.getObject("v", type)));
        var values = new StringJoiner("\u001f");
        getters.forEach((name, getter) -> {
            try {
                getter.get().onSuccess(value -> values.add(name + "=" + value));
            } catch (RuntimeException _) {
                // Without the repairs, JDBC's getObject can throw.
            }
        });
        return values.toString();
    }

    /// A parameter is written as TYPE=VALUE.
    private static Object parse(String parameter) {
        String[] parts = parameter.split("=", 2);
        String value = parts[1];
        return switch (parts[0]) {
            case "Integer" -> Integer.valueOf(value);
            case "Long" -> Long.valueOf(value);
            case "Double" -> Double.valueOf(value);
            case "BigDecimal" -> new BigDecimal(value);
            case "Boolean" -> Boolean.valueOf(value);
            case "UUID" -> UUID.fromString(value);
            case "bytes" -> HexFormat.of().parseHex(value);
            case "arrays" -> new byte[][] {HexFormat.of().parseHex(value)};
            case "Strings" -> value.split(",");
            case "null" -> null;
            case "LocalDate" -> LocalDate.parse(value);
            case "LocalTime" -> LocalTime.parse(value);
            case "LocalDateTime" -> LocalDateTime.parse(value);
            case "OffsetDateTime" -> OffsetDateTime.parse(value);
            case "Instant" -> Instant.parse(value);
            default -> value;
        };
    }
}
