package aetherinfra.database;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.lang.reflect.Array;
import java.sql.SQLException;
import java.time.Instant;
import java.time.LocalTime;
import java.time.OffsetDateTime;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.time.ZonedDateTime;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.pragmatica.postgres.Oid;
import org.pragmatica.postgres.conversion.DataConverter;

/// Runs the statements on one connection of an `async_url`, each in one round trip and with values as text.
///
/// Source: "Extended Query" and "Message Formats" in the chapter on the protocol in PostgreSQL's manual.
final class WireSession implements Session {
    private static final DataConverter CONVERTER = new DataConverter(List.of(), UTF_8);
    private static final Object[] NO_PARAMETERS = {};
    /// As a number of format codes, zero selects text.
    private static final short ALL_TEXT = 0;
    private static final int MAX_PARAMETERS = 65535;
    private static final int BYTEA = 17;

    final Wire wire = new Wire();
    final long openedAt = System.nanoTime();
    /// When the connection last returned to the pool.
    long releasedAt;
    private final Pool pool;
    private boolean isInTransaction;

    private record Column(int index, int type) {}

    WireSession(Pool pool) {
        this.pool = pool;
    }

    @Override
    public int execute(String sql, Object[] parameters, Consumer<Row> onRow) throws SQLException {
        if (sql.contains("\0") || parameters.length > MAX_PARAMETERS) {
            throw new SQLException("a statement can have no zero byte, and at most " + MAX_PARAMETERS + " parameters");
        }
        var parse = encodeParse(Sql.numberPlaceholders(sql), parameters);
        var bind = encodeBind(parameters);
        List<Row> rows = new ArrayList<>();
        int count = wire.within(pool.statementMillis, true, () -> {
            wire.send("P", parse);
            wire.send("B", bind);
            wire.send("D", "P");
            wire.send("E", "", 0);
            wire.send("S");
            return receiveResult(rows);
        });
        rows.forEach(onRow);
        return count;
    }

    @Override
    public int[] executeBatch(String sql, List<Object[]> rows) throws SQLException {
        var counts = new int[rows.size()];
        var index = 0;
        for (var parameters : rows) {
            counts[index++] = execute(sql, parameters, _ -> {});
        }
        return counts;
    }

    @Override
    public void begin() throws SQLException {
        execute("BEGIN", NO_PARAMETERS, _ -> {});
    }

    @Override
    public void commit() throws SQLException {
        execute("COMMIT", NO_PARAMETERS, _ -> {});
    }

    @Override
    public void close() {
        if (isInTransaction && wire.isOpen()) {
            try {
                runScript("ROLLBACK", Wire.GRACE_MILLIS);
            } catch (SQLException _) {
                wire.abort(); // That rolls back too, and the error would hide the first one.
            }
        }
        pool.release(this);
    }

    /// Runs a short script. After the timeout, the connection closes without an attempt to cancel.
    void runScript(String sql, long millis) throws SQLException {
        wire.within(millis, false, () -> {
            wire.send("Q", sql);
            return receiveResult(new ArrayList<>());
        });
    }

    private int receiveResult(List<Row> rows) throws IOException, SQLException {
        Map<String, Column> columns = Map.of();
        SQLException error = null;
        var count = 0;
        Wire.Message message;
        while ((message = wire.receive()).type() != 'Z') {
            switch (message.type()) {
                case 'T' -> columns = readColumns(message);
                case 'D' -> rows.add(new WireRow(columns, readValues(message)));
                case 'C' -> count = countRows(message.readString());
                case 'E' -> error = message.readError();
                case 'G' -> throw new IOException("async_url does not support COPY FROM STDIN");
                default -> {}
            }
            if (error != null && error.getMessage().matches("(?s)(FATAL|PANIC):.*")) {
                throw new IOException(error.getMessage());
            }
        }
        isInTransaction = message.body().get() != 'I';
        if (error != null) {
            throw error;
        }
        return count;
    }

    /// As with JDBC, a name in any case finds the first column that has it.
    private static Map<String, Column> readColumns(Wire.Message description) {
        Map<String, Column> columns = new TreeMap<>(String.CASE_INSENSITIVE_ORDER);
        var body = description.body();
        for (int index = 0, count = body.getShort(); index < count; index++) {
            var name = description.readString();
            // The 18 bytes after the name have the table, the attribute, the type, its size and modifier, and the format.
            columns.putIfAbsent(name, new Column(index, body.getInt(body.position() + 6)));
            body.position(body.position() + 18);
        }
        return columns;
    }

    private static byte[][] readValues(Wire.Message row) {
        var values = new byte[row.body().getShort()][];
        for (var index = 0; index < values.length; index++) {
            var length = row.body().getInt();
            values[index] = length < 0 ? null : row.readBytes(length);
        }
        return values;
    }

    private static int countRows(String tag) {
        var last = tag.substring(tag.lastIndexOf(' ') + 1);
        return Character.isDigit(last.charAt(0)) ? Math.clamp(Long.parseLong(last), 0, Integer.MAX_VALUE) : 0;
    }

    private static Object[] encodeParse(String sql, Object[] parameters) {
        var fields = new ArrayList<Object>(List.of("", sql, (short) parameters.length));
        var types = CONVERTER.assumeTypes(parameters);
        for (var index = 0; index < types.length; index++) {
            fields.add(correctType(parameters[index], types[index]).getId());
        }
        return fields.toArray();
    }

    private static Object[] encodeBind(Object[] parameters) {
        var fields = new ArrayList<Object>(List.of("", "", ALL_TEXT, (short) parameters.length));
        for (var value : CONVERTER.fromParameters(Stream.of(parameters).map(WireSession::correctValue).toArray())) {
            fields.addAll(value == null ? List.of(-1) : List.of(value.length, value));
        }
        fields.add(ALL_TEXT);
        return fields.toArray();
    }

    /// Corrects the type of a time parameter. Aether sends an Instant as a timestamp in UTC, which a timestamptz column
    /// would read in the session's zone. Outside UTC, no type suits both timestamp and timestamptz, so the server chooses.
    private static Oid correctType(Object value, Oid assumed) {
        if (value instanceof Instant) {
            return ZoneId.systemDefault().normalized().equals(ZoneOffset.UTC) ? Oid.TIMESTAMPTZ : Oid.UNSPECIFIED;
        }
        return value instanceof LocalTime ? Oid.TIME : assumed;
    }

    /// Converts values that Aether would corrupt: it drops the seconds of a zone offset, and escapes no bytes in an array.
    private static Object correctValue(Object value) {
        return switch (value) {
            case Instant time -> time.atOffset(ZoneOffset.UTC);
            case OffsetDateTime time -> time.withOffsetSameInstant(ZoneOffset.UTC);
            case ZonedDateTime time -> time.withZoneSameInstant(ZoneOffset.UTC);
            case byte[][] items -> Stream.of(items).map(each -> each == null ? null : "\\x" + HexFormat.of().formatHex(each)).toArray();
            case Object[] items -> Stream.of(items).map(WireSession::correctValue).toArray();
            case null, default -> value;
        };
    }

    static final class WireRow extends Row {
        private final Map<String, Column> columns;
        private final byte[][] values;

        WireRow(Map<String, Column> columns, byte[][] values) {
            this.columns = columns;
            this.values = values;
        }

        @Override
        String readText(String column) {
            var value = values[find(column).index()];
            return value == null ? null : new String(value, UTF_8);
        }

        @Override
        byte[] readBytes(String column) {
            return find(column).type() == BYTEA ? (byte[]) Values.read(readText(column), byte[].class) : values[find(column).index()];
        }

        @Override
        Object readObject(String column, Class<?> type) {
            var text = readText(column);
            if (text == null || !isArray(type)) {
                return Values.read(text, type);
            }
            return convert(CONVERTER.toArray(asStrings(type), Oid.TEXT_ARRAY, text.getBytes(UTF_8)), type);
        }

        private Column find(String name) {
            if (!columns.containsKey(name)) {
                throw new IllegalArgumentException("Unknown column '" + name + "'");
            }
            return columns.get(name);
        }

        private static boolean isArray(Class<?> type) {
            return type.isArray() && type != byte[].class;
        }

        private static Class<?> asStrings(Class<?> type) {
            return isArray(type) ? asStrings(type.componentType()).arrayType() : String.class;
        }

        /// Converts the elements of an array as exactly as other values.
        private static Object convert(Object texts, Class<?> type) {
            if (!(texts instanceof Object[] items)) {
                return Values.read((String) texts, type);
            }
            var array = Array.newInstance(type.componentType(), items.length);
            for (var index = 0; index < items.length; index++) {
                Array.set(array, index, convert(items[index], type.componentType()));
            }
            return array;
        }
    }
}
