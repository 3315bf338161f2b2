import java.net.URI;
import java.sql.*;

/** Prints what pgjdbc reads from the server at a URL. */
public class Reader {
    public static void main(String[] arguments) throws Exception {
        URI url = new URI(arguments[0]);
        String[] login = (url.getUserInfo() + ":").split(":", -1);
        try (Connection connection = DriverManager.getConnection("jdbc:postgresql://127.0.0.1:" + url.getPort() + url.getPath(), login[0], login[1])) {
            PreparedStatement items = connection.prepareStatement("SELECT * FROM items WHERE id >= ? AND (seen > ? OR day = ? OR name IS NULL) ORDER BY id");
            // From the sixth run on, the statement has a name and binary values.
            for (int run = 0; run < 7; run++) {
                items.setLong(1, 1);
                items.setTimestamp(2, Timestamp.valueOf("2026-03-01 10:05:00"));
                items.setDate(3, Date.valueOf("2026-01-31"));
                print(items.executeQuery());
            }
            connection.setAutoCommit(false);
            PreparedStatement totals = connection.prepareStatement("SELECT customer, count, cents FROM totals WHERE customer <> ? ORDER BY 1");
            totals.setFetchSize(1);
            totals.setString(1, "Bob");
            print(totals.executeQuery());
            connection.commit();
            print(connection.getMetaData().getTables(null, "public", "tot%", null), "TABLE_SCHEM", "TABLE_NAME", "TABLE_TYPE");
            print(connection.getMetaData().getColumns(null, "public", "orders", "%"), "COLUMN_NAME", "DATA_TYPE", "TYPE_NAME", "ORDINAL_POSITION");
        }
    }

    static void print(ResultSet rows) throws SQLException {
        ResultSetMetaData columns = rows.getMetaData();
        while (rows.next()) {
            for (int at = 1; at <= columns.getColumnCount(); at++) {
                Object value = rows.getObject(at);
                value = value instanceof Array array ? java.util.Arrays.toString((Object[]) array.getArray()) : value;
                System.out.println(columns.getColumnLabel(at) + " " + columns.getColumnTypeName(at) + " " + value);
            }
        }
    }

    static void print(ResultSet rows, String... columns) throws SQLException {
        while (rows.next()) {
            for (String column : columns) {
                System.out.println(column + " " + rows.getString(column));
            }
        }
    }
}
