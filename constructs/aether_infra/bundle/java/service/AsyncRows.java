package repairs.service;

import java.util.HexFormat;
import org.pragmatica.postgres.Oid;
import org.pragmatica.postgres.PgColumn;
import org.pragmatica.postgres.PgRow;

/** The row getters for async_url. Each getter returns the same value as JDBC, or throws. For SQL NULL, it returns null. */
public final class AsyncRows {
    public static String getString(PgRow row, String name) {
        return row.getString(find(row, name).index());
    }

    public static Integer getInt(PgRow row, String name) {
        return (Integer) getObject(row, name, Integer.class);
    }

    public static Long getLong(PgRow row, String name) {
        return (Long) getObject(row, name, Long.class);
    }

    public static Double getDouble(PgRow row, String name) {
        return (Double) getObject(row, name, Double.class);
    }

    public static Boolean getBoolean(PgRow row, String name) {
        return (Boolean) getObject(row, name, Boolean.class);
    }

    public static Object getObject(PgRow row, String name, Class<?> type) {
        return Values.read(getString(row, name), type);
    }

    public static byte[] getBytes(PgRow row, String name) {
        PgColumn column = find(row, name);
        if (column.type() != Oid.BYTEA) {
            return row.data.getValue(column.index());
        }
        String text = row.getString(column.index());
        if (text != null && !text.startsWith("\\x")) {
            throw new IllegalStateException("the server's bytea_output must be hex");
        }
        return text == null ? null : HexFormat.of().parseHex(text, 2, text.length());
    }

    /** Returns the first column with this name, in any case. The driver takes the last, and misses names with capital letters. */
    private static PgColumn find(PgRow row, String name) {
        for (PgColumn column : row.columns) {
            if (column.name().equalsIgnoreCase(name)) {
                return column;
            }
        }
        throw new IllegalArgumentException("Unknown column '" + name + "'");
    }
}
