package repairs.service;

import java.math.BigDecimal;
import java.math.BigInteger;
import java.sql.ResultSet;
import java.sql.SQLException;

/** The row getters for jdbc_url. They throw if an integer is requested and the value has a fraction, which JDBC would drop. */
public final class JdbcRows {
    public static int getInt(ResultSet row, String name) throws SQLException {
        int number = row.getInt(name);
        checkWhole(row, name);
        return number;
    }

    public static long getLong(ResultSet row, String name) throws SQLException {
        long number = row.getLong(name);
        checkWhole(row, name);
        return number;
    }

    /** Adds the conversions that async_url has and JDBC lacks, such as the conversion to an Instant. */
    public static Object getObject(ResultSet row, String name, Class<?> type) throws SQLException {
        Object value;
        try {
            value = row.getObject(name, type);
        } catch (SQLException | RuntimeException _) {
            return convert(row.getString(name), type);
        }
        if (value instanceof Byte || value instanceof Short || value instanceof Integer || value instanceof Long || value instanceof BigInteger) {
            checkWhole(row, name);
        }
        return value;
    }

    private static Object convert(String text, Class<?> type) throws SQLException {
        try {
            return Values.read(text, type);
        } catch (RuntimeException error) {
            throw new SQLException(error.getMessage(), error);
        }
    }

    private static void checkWhole(ResultSet row, String name) throws SQLException {
        BigDecimal number = row.getBigDecimal(name);
        if (number != null && number.scale() > 0 && number.stripTrailingZeros().scale() > 0) {
            throw new SQLException("the number has a fraction");
        }
    }
}
