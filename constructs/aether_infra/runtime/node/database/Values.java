package aetherinfra.database;

import static java.time.format.DateTimeFormatter.ISO_LOCAL_DATE;
import static java.time.format.DateTimeFormatter.ISO_LOCAL_TIME;
import static java.time.format.ResolverStyle.STRICT;
import static java.util.Map.entry;

import java.lang.invoke.MethodType;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.LocalTime;
import java.time.OffsetDateTime;
import java.time.OffsetTime;
import java.time.ZoneOffset;
import java.time.ZonedDateTime;
import java.time.format.DateTimeFormatter;
import java.time.format.DateTimeFormatterBuilder;
import java.time.temporal.ChronoField;
import java.util.HexFormat;
import java.util.Locale;
import java.util.Map;
import java.util.UUID;
import java.util.function.Function;

/// Parses a value in PostgreSQL's text format, with DateStyle ISO. A conversion to an integer throws unless it is exact.
final class Values {
    private static final DateTimeFormatter TIME = new DateTimeFormatterBuilder()
        .append(ISO_LOCAL_TIME).optionalStart().appendOffset("+HH:mm:ss", "+00").toFormatter().withResolverStyle(STRICT);
    /// A value without a zone counts as UTC, as it does for JDBC's OffsetDateTime.
    private static final DateTimeFormatter TIMESTAMP = new DateTimeFormatterBuilder()
        .append(ISO_LOCAL_DATE).optionalStart().appendLiteral(' ').append(TIME).optionalEnd()
        .parseDefaulting(ChronoField.HOUR_OF_DAY, 0).parseDefaulting(ChronoField.OFFSET_SECONDS, 0).toFormatter().withResolverStyle(STRICT);
    private static final Map<Class<?>, Function<String, Object>> READERS = Map.ofEntries(
        entry(String.class, text -> text),
        entry(Character.class, Values::readCharacter),
        entry(Boolean.class, Values::readBoolean),
        entry(Byte.class, text -> readNumber(text).byteValueExact()),
        entry(Short.class, text -> readNumber(text).shortValueExact()),
        entry(Integer.class, text -> readNumber(text).intValueExact()),
        entry(Long.class, text -> readNumber(text).longValueExact()),
        entry(BigInteger.class, text -> readNumber(text).toBigIntegerExact()),
        entry(BigDecimal.class, Values::readNumber),
        entry(Float.class, text -> checkRange(Float.valueOf(text), text)),
        entry(Double.class, text -> checkRange(Double.valueOf(text), text)),
        entry(byte[].class, Values::readBytes),
        entry(UUID.class, Values::readUuid),
        entry(LocalDate.class, text -> readTimestamp(text).toLocalDate()),
        entry(LocalTime.class, text -> LocalTime.parse(text.substring(text.indexOf(' ') + 1), TIME)),
        entry(OffsetTime.class, text -> OffsetTime.parse(text, TIME)),
        entry(LocalDateTime.class, text -> readTimestamp(text).toLocalDateTime()),
        entry(OffsetDateTime.class, text -> readTimestamp(text).withOffsetSameInstant(ZoneOffset.UTC)),
        entry(ZonedDateTime.class, text -> readTimestamp(text).toZonedDateTime()),
        entry(Instant.class, text -> readTimestamp(text).toInstant()));

    private Values() {}

    /// Returns null for SQL NULL.
    static Object read(String text, Class<?> type) {
        Function<String, Object> reader = READERS.get(type.isPrimitive() ? MethodType.methodType(type).wrap().returnType() : type);
        if (reader == null) {
            throw new IllegalArgumentException("conversion to " + type.getName() + " is not supported");
        }
        return text == null ? null : reader.apply(text);
    }

    private static BigDecimal readNumber(String text) {
        return new BigDecimal(text.trim());
    }

    private static Number checkRange(Number number, String text) {
        if (Double.isInfinite(number.doubleValue()) && !text.contains("Infinity")) {
            throw new ArithmeticException("Overflow");
        }
        return number;
    }

    private static char readCharacter(String text) {
        if (text.isEmpty() || text.stripTrailing().length() > 1) {
            throw new IllegalArgumentException("the value is not one character");
        }
        return text.charAt(0);
    }

    private static boolean readBoolean(String text) {
        return switch (text.trim().toLowerCase(Locale.ROOT)) {
            case "t", "true", "y", "yes", "on", "1" -> true;
            case "f", "false", "n", "no", "off", "0" -> false;
            default -> throw new IllegalArgumentException("the value is not a boolean");
        };
    }

    private static byte[] readBytes(String text) {
        if (!text.startsWith("\\x")) {
            throw new IllegalArgumentException("the value is not a bytea, or the server's bytea_output is not hex");
        }
        return HexFormat.of().parseHex(text, 2, text.length());
    }

    /// Accepts only the canonical form. UUID.fromString also accepts groups of digits with the wrong length.
    private static UUID readUuid(String text) {
        UUID id = UUID.fromString(text);
        if (!id.toString().equalsIgnoreCase(text)) {
            throw new IllegalArgumentException("the value is not a UUID");
        }
        return id;
    }

    private static OffsetDateTime readTimestamp(String text) {
        return OffsetDateTime.parse(text, TIMESTAMP);
    }
}
