package sierradb.client;

/**
 * The program's code for one {@link EventType}, in a {@link JobHandler} or a {@link Projector}.
 *
 * @param <C> the job, or the transaction of a read model
 * @param <T> the type of the data
 */
@FunctionalInterface
public interface TypedHandler<C, T> {
    /** Processes an event. It may throw any exception, such as that of a JDBC driver. */
    void handle(C context, Typed<T> event) throws Exception;
}
