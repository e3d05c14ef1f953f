package sierradb.client;

import java.sql.SQLException;
import java.util.regex.Pattern;

/**
 * The row of a read model in the table sierradb_checkpoints. The statements have no parameters, as in the other
 * clients: the characters of names and positions are checked instead.
 */
final class Checkpoint {
    static final String TABLE = "sierradb_checkpoints";
    // This stands before the old position while the handler runs, so that a handler's commit shows.
    static final String APPLYING = "applying ";

    // This stands for the position in a row that only a collation takes for the model's, as that of MySQL does.
    private static final String OTHER_CASE = "the row of a name that differs only in case";
    private static final Pattern MISSING_TABLE = Pattern.compile("^42(P01|S0[234])|no such table");
    private static final int READS_MAX = 3; // on connections that fall silent

    private final String name;
    private final SqlPool pool;
    private volatile String resolvedTable = TABLE; // by the last run

    /** Without a table, tableId is null. PostgreSQL gives a later table of the same name another one. */
    record Stored(String position, String tableId) {
    }

    Checkpoint(String name, SqlPool pool) {
        if (!name.matches("[\\w.-]{1,64}")) {
            throw SierraException.invalid(
                    "a read model's name has 1 to 64 letters, digits, _, . and -, got \"" + name + "\"");
        }
        this.name = name;
        this.pool = pool;
    }

    String name() {
        return name;
    }

    SqlPool pool() {
        return pool;
    }

    void resolve(String table) {
        resolvedTable = table;
    }

    /** Returns the stored position, or the empty text if its row or its table is missing. */
    String position() throws SQLException {
        return read(resolvedTable).position();
    }

    Stored read(String table) throws SQLException {
        for (int tries = 1;; tries++) {
            try (SqlSession session = pool.borrow()) {
                return read(session, table);
            } catch (SQLException e) {
                if (!SqlSession.isSilence(e) || tries == READS_MAX) {
                    throw e;
                }
            }
        }
    }

    Stored read(SqlSession session, String table) throws SQLException {
        try {
            if (!session.isPostgres()) {
                return new Stored(checked(session.text(query(table))), "");
            }
            String[] parts = session.text("SELECT to_regclass('%s')::oid || ' ' || COALESCE((%s), '')"
                    .formatted(table.replace("'", "''"), query(table))).split(" ", 2);
            return new Stored(checked(parts[1]), parts[0]);
        } catch (SQLException e) {
            if (MISSING_TABLE.matcher(e.getSQLState() + " " + e.getMessage()).find()) {
                return new Stored("", null);
            }
            throw e;
        }
    }

    String query(String table) {
        return "SELECT CASE REPLACE(name, '%s', '') WHEN '' THEN position ELSE '%s' END FROM %s WHERE name = '%s'"
                .formatted(name, OTHER_CASE, table, name);
    }

    String checked(String position) {
        if (position.startsWith(APPLYING)) {
            throw inconsistent();
        }
        if (!position.matches("((types [0-9a-f,]* )?A[\\w-]+)?")) {
            throw SierraException.invalid(
                    "the checkpoint of the read model " + name + " is no position: \"" + position + "\"");
        }
        return position;
    }

    SierraException inconsistent() {
        return new SierraException(ReadModel.INCONSISTENT, "a handler of the read model " + name + " has ended its "
                + "transaction, so the tables may have part of a batch: remove its commit or rollback, and rebuild "
                + "the model under a new name");
    }
}
