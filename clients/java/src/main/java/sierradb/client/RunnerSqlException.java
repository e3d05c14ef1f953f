package sierradb.client;

import java.sql.SQLException;

/** A failure that a read model itself has found in its database. Its text quotes no data, unlike that of a driver. */
final class RunnerSqlException extends SQLException {
    private static final long serialVersionUID = 1;

    RunnerSqlException(String text, String state, Throwable cause) {
        super(text, state, cause);
    }
}
