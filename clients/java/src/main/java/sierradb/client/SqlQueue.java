package sierradb.client;

import java.lang.reflect.Array;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Date;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;

/**
 * What the handlers of {@link Projection#queued} write through. The runner sends their statements in order and in few
 * round trips, in the transaction that also moves the checkpoint. A handler must not keep this object.
 */
public final class SqlQueue {
    private static final int STATEMENTS_MAX = 2000;
    private static final int SENDS_PER_IDLE_TIMEOUT = 4;
    private static final Set<Class<?>> IMMUTABLE = Set.of(String.class, Boolean.class, Character.class, Byte.class,
            Short.class, Integer.class, Long.class, Float.class, Double.class, BigDecimal.class, BigInteger.class,
            UUID.class);
    private static final Object UNKNOWN = new Object();

    private final Connection connection;
    private final SqlBatches batches;
    private final Duration longestPause; // PostgreSQL takes the transaction for idle while nothing is sent
    private final List<SqlBatches.Queued> queued = new ArrayList<>();
    private Deadline sendAt;
    private boolean isLent; // the running handler has the connection, through which it may read at any time
    private boolean hasEnded;
    private Exception failure;

    SqlQueue(Connection connection, Duration idleTimeout) {
        this.connection = connection;
        batches = new SqlBatches(connection);
        longestPause = idleTimeout.dividedBy(SENDS_PER_IDLE_TIMEOUT);
        sendAt = Deadline.after(longestPause);
    }

    /**
     * Adds one statement that changes rows, with a value for each {@code ?} as {@code setObject} takes it. A later
     * change of a value has no effect. For that, a statement is sent at once unless its values are texts, numbers,
     * booleans, times, UUIDs, enums, null, or arrays of those. So pass JSON as a text, as in {@code ?::jsonb}.
     *
     * @throws SQLException if this or an earlier statement has failed. The batch fails even if the handler catches it.
     */
    public synchronized void queue(String statement, Object... values) throws SQLException {
        Objects.requireNonNull(statement, "statement");
        Objects.requireNonNull(values, "values; for one value that is null, pass (Object) null");
        checkUsable();
        // Java passes a String[] as the list of all values, although it is nearly always meant as one.
        if (values.getClass() != Object[].class) {
            throw SierraException.invalid("queue has got a " + values.getClass().getSimpleName() + " as the list of "
                    + "its values: cast it to Object if it is one value, or else copy it into an Object[]");
        }
        Object copy = copyOf(values);
        queued.add(new SqlBatches.Queued(statement, copy == UNKNOWN ? values : (Object[]) copy));
        if (copy == UNKNOWN || isLent || queued.size() == STATEMENTS_MAX) {
            send();
        }
    }

    /**
     * Sends what is queued, and returns the connection, so that a query sees all earlier statements. For the same
     * reason, what the handler queues afterwards is sent at once. It must not keep, commit, roll back or close the
     * connection.
     *
     * @throws SQLException if a queued statement has failed
     */
    public synchronized Connection connection() throws SQLException {
        checkUsable();
        send();
        isLent = true;
        return connection;
    }

    /** Notes that a handler has returned. */
    synchronized void endHandler() throws SQLException {
        isLent = false;
        if (failure != null || (!queued.isEmpty() && sendAt.passed())) {
            send();
        }
    }

    synchronized void send() throws SQLException {
        if (failure == null && !queued.isEmpty()) {
            try {
                batches.send(queued);
            } catch (SQLException | RuntimeException e) {
                failure = e;
            }
            queued.clear();
            sendAt = Deadline.after(longestPause);
        }
        if (failure instanceof SQLException e) {
            throw e;
        }
        if (failure instanceof RuntimeException e) {
            throw e;
        }
    }

    synchronized void end() {
        hasEnded = true;
    }

    private void checkUsable() {
        if (hasEnded) {
            throw new IllegalStateException("the batch of this SqlQueue has ended: use it only while the handler runs");
        }
    }

    /** Returns a value that nobody else can change, or UNKNOWN. */
    private static Object copyOf(Object value) {
        if (value == null || IMMUTABLE.contains(value.getClass()) || value instanceof Enum
                || value.getClass().getPackageName().equals("java.time") && !value.getClass().isArray()) {
            return value;
        }
        if (value instanceof Date time) {
            return time.clone();
        }
        if (!value.getClass().isArray()) {
            return UNKNOWN;
        }
        int length = Array.getLength(value);
        Object copy = Array.newInstance(value.getClass().getComponentType(), length);
        System.arraycopy(value, 0, copy, 0, length);
        if (copy instanceof Object[] elements) {
            for (int i = 0; i < length; i++) {
                Object element = copyOf(elements[i]);
                if (element == UNKNOWN) {
                    return UNKNOWN;
                }
                elements[i] = element;
            }
        }
        return copy;
    }
}
