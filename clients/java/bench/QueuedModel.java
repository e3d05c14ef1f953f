package sierradb.bench;

import java.util.function.Function;
import sierradb.bench.Harness.Request;
import sierradb.client.Projection;
import sierradb.client.SqlQueue;

/** The read model with queued statements. A client that lacks them is built without this file. */
final class QueuedModel implements Function<Request, Projection> {
    @Override
    public Projection apply(Request r) {
        return Projection.queued(Sierra.<SqlQueue>cases(r,
                (sql, e) -> sql.queue(Tables.UPSERT, e.event().stream(), e.data().cents())));
    }
}
