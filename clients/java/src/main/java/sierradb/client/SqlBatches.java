package sierradb.client;

import java.lang.reflect.Method;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Sends statements in order, in few round trips. A batch of JDBC takes only the repeats of one statement. So where
 * statements alternate, PostgreSQL gets several in one text, which its driver sends as a pipeline.
 */
final class SqlBatches {
    // A batch is planned once, and a joined statement each time.
    private static final int REPEATS_MIN = 8;
    private static final int JOINED_MAX = 100;
    private static final int JOINED_VALUES_MAX = 10_000; // the driver takes 32,767 at least
    // With reWriteBatchedInserts, PostgreSQL's driver makes one statement of a batch of inserts. That can't update a
    // row twice, and its subqueries don't see its earlier rows.
    private static final Pattern DEPENDENT_INSERT =
            Pattern.compile("(?is)\\bINSERT\\b.*\\bVALUES\\b.*\\b(UPDATE|SELECT)\\b");

    /** A statement with its values. */
    record Queued(String text, Object[] values) {
        Form form() {
            return new Form(text, values.length);
        }
    }

    private record Form(String text, int values) {
    }

    private final Connection connection;
    // These have run by themselves. Any other might take the values or the text of the next one.
    private final Set<Form> proven = new HashSet<>();
    private final List<Queued> joined = new ArrayList<>();
    private int joinedValues;

    SqlBatches(Connection connection) {
        this.connection = connection;
    }

    void send(List<Queued> statements) throws SQLException {
        boolean mayJoin = statements.size() > 1 && SqlSession.isPostgres(connection);
        int end = 0;
        while (end < statements.size()) {
            int start = end;
            Form form = statements.get(start).form();
            while (end < statements.size() && statements.get(end).form().equals(form)) {
                end++;
            }
            List<Queued> repeats = statements.subList(start, end);
            boolean mustJoin = mayJoin && repeats.size() > 1 && DEPENDENT_INSERT.matcher(form.text()).find()
                    && mayRewriteInserts();
            if (mustJoin && proven.add(form)) {
                sendJoined();
                sendRepeats(repeats.subList(0, 1));
                repeats = repeats.subList(1, repeats.size());
            }
            if (mustJoin || mayJoin && repeats.size() < REPEATS_MIN && proven.contains(form)) {
                for (Queued statement : repeats) {
                    join(statement);
                }
            } else {
                sendJoined();
                sendRepeats(repeats);
                proven.add(form);
            }
        }
        sendJoined();
    }

    /** The client has no dependency on the driver. If it can't ask that, it takes the way that is always right. */
    private boolean mayRewriteInserts() {
        try {
            Class<?> ofDriver = Class.forName("org.postgresql.core.BaseConnection");
            Method getter = ofDriver.getMethod("getQueryExecutor");
            Object executor = getter.invoke(connection.unwrap(ofDriver));
            return (Boolean) getter.getReturnType().getMethod("isReWriteBatchedInsertsEnabled").invoke(executor);
        } catch (ReflectiveOperationException | SQLException | RuntimeException hidden) {
            return true;
        }
    }

    private void join(Queued statement) throws SQLException {
        if (joined.size() == JOINED_MAX || joinedValues + statement.values().length > JOINED_VALUES_MAX) {
            sendJoined();
        }
        joined.add(statement);
        joinedValues += statement.values().length;
    }

    private void sendJoined() throws SQLException {
        if (!joined.isEmpty()) {
            // The line break ends a comment.
            String text = joined.stream().map(Queued::text).collect(Collectors.joining("\n;"));
            Object[] values = joined.stream().flatMap(statement -> Stream.of(statement.values())).toArray();
            joined.clear();
            joinedValues = 0;
            sendRepeats(List.of(new Queued(text, values)));
        }
    }

    private void sendRepeats(List<Queued> repeats) throws SQLException {
        try (PreparedStatement statement = connection.prepareStatement(repeats.get(0).text())) {
            for (Queued repeat : repeats) {
                for (int i = 0; i < repeat.values().length; i++) {
                    statement.setObject(i + 1, repeat.values()[i]);
                }
                if (repeats.size() == 1) {
                    statement.execute();
                    return;
                }
                statement.addBatch();
            }
            statement.executeBatch();
        }
    }
}
