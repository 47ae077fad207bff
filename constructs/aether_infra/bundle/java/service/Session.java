package repairs.service;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.time.Instant;
import java.time.LocalTime;
import java.time.OffsetDateTime;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.time.ZonedDateTime;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.Result;
import org.pragmatica.postgres.Oid;
import org.pragmatica.postgres.PgColumn;
import org.pragmatica.postgres.PgConnection;
import org.pragmatica.postgres.PgProtocolStream.ActiveQuery.ExtendedQuery;
import org.pragmatica.postgres.PgRow;
import org.pragmatica.postgres.conversion.DataConverter;
import org.pragmatica.postgres.message.backend.CommandComplete;
import org.pragmatica.postgres.message.frontend.Bind;
import org.pragmatica.postgres.message.frontend.Describe;
import org.pragmatica.postgres.message.frontend.Execute;
import org.pragmatica.postgres.message.frontend.FIndicators;
import org.pragmatica.postgres.message.frontend.Parse;

/**
 * Runs the statements on one connection of a pool, each in one round trip and with values as text.
 *
 * <p>Aether's driver would cache a prepared statement with the parameter types and result columns of its first run, and then
 * request binary values that it cannot read.
 */
final class Session extends PgConnection {
    private static final DataConverter CONVERTER = new DataConverter(List.of(), UTF_8);

    final Wire wire;
    final long openedAt = System.nanoTime();
    /** When the connection last returned to the pool. */
    long releasedAt;
    private final Pool pool;
    private Columns columns;

    Session(Wire wire, Pool pool) {
        super(wire, CONVERTER, 0);
        this.wire = wire;
        this.pool = pool;
    }

    Result<?> logIn(String username, String password, String database, long millis) {
        return wire.runOrClose(() -> super.connect(username, password, database), millis);
    }

    Result<?> check(String sql, long millis) {
        return wire.runOrClose(() -> super.script((_, _) -> {}, _ -> {}, _ -> {}, sql), millis);
    }

    @Override
    public Promise<?> script(BiConsumer<Map<String, PgColumn>, PgColumn[]> onColumns, Consumer<PgRow> onRow, Consumer<Integer> onCount, String sql) {
        return Promise.promise(() -> wire.run(() -> super.script(onColumns, onRow, onCount, sql), pool.statementMillis));
    }

    @Override
    public Promise<?> query(BiConsumer<Map<String, PgColumn>, PgColumn[]> onColumns, Consumer<PgRow> onRow, String sql, Object[] parameters) {
        return Promise.promise(() -> wire.run(() -> send(onColumns, onRow, sql, parameters), pool.statementMillis));
    }

    @Override
    public Promise<?> close() {
        pool.release(this);
        return Promise.unitPromise();
    }

    private Promise<?> send(BiConsumer<Map<String, PgColumn>, PgColumn[]> onColumns, Consumer<PgRow> onRow, String sql, Object[] parameters) {
        Oid[] types = CONVERTER.assumeTypes(parameters);
        var values = new Object[parameters.length];
        for (int index = 0; index < values.length; index++) {
            types[index] = correctType(parameters[index], types[index]);
            values[index] = correctValue(parameters[index]);
        }
        var handlers = new ExtendedQuery(descriptions -> {
            columns = PgConnection.calcColumns(descriptions);
            onColumns.accept(columns.byName(), columns.ordered());
        }, row -> onRow.accept(new PgRow(row, columns.byName(), columns.ordered(), CONVERTER)));
        var bind = new Bind("", CONVERTER.fromParameters(values));
        return wire.request(handlers, new Parse(sql, "", types), bind, Describe.portal(), new Execute(), FIndicators.SYNC)
            .map(last -> last instanceof CommandComplete done ? countRows(done.tag()) : 0);
    }

    /**
     * Corrects the type of a time parameter. The driver sends an Instant as a timestamp in UTC, which a timestamptz column
     * would read in the session's zone. Outside UTC, no type suits both timestamp and timestamptz, so the server chooses.
     */
    private static Oid correctType(Object value, Oid assumed) {
        if (value instanceof Instant) {
            return ZoneId.systemDefault().normalized().equals(ZoneOffset.UTC) ? Oid.TIMESTAMPTZ : Oid.UNSPECIFIED;
        }
        return value instanceof LocalTime ? Oid.TIME : assumed;
    }

    /** Converts values that the driver would corrupt: it drops the seconds of a zone offset, and escapes no bytes in an array. */
    private static Object correctValue(Object value) {
        return switch (value) {
            case Instant time -> time.atOffset(ZoneOffset.UTC);
            case OffsetDateTime time -> time.withOffsetSameInstant(ZoneOffset.UTC);
            case ZonedDateTime time -> time.withZoneSameInstant(ZoneOffset.UTC);
            case byte[][] items -> Stream.of(items).map(each -> each == null ? null : "\\x" + HexFormat.of().formatHex(each)).toArray();
            case null, default -> value;
        };
    }

    /** Reads the number of rows from the command tag, because the driver counts no rows for a MERGE. */
    private static int countRows(String tag) {
        String last = tag.substring(tag.lastIndexOf(' ') + 1);
        return Character.isDigit(last.charAt(0)) ? (int) Math.min(Long.parseLong(last), Integer.MAX_VALUE) : 0;
    }
}
