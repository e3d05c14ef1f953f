package sierradb.client;

import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import java.util.UUID;

/** The calls of {@link SierraDB} that delete events, or set and show retention policies. */
abstract class DeletionCalls {
    private static final long DELETION_POLL_MILLIS = 500;

    private final Pool pool;

    DeletionCalls(Pool pool) {
        this.pool = pool;
    }

    abstract Position end();

    /** Deletes all events of a stream. Its versions are never reused. All deletions need {@code admin=yes}. */
    public Trimmed delete(String stream) {
        return trim(StreamId.of(stream), 0);
    }

    /** Deletes the events of a stream, except for a number of the newest. */
    public Trimmed trim(StreamId stream, long keep) {
        return Trimmed.of(pool.call(stream.command("ETRIM", "MAXLEN", keep)));
    }

    /** Deletes the events of a stream that are below a version. */
    public Trimmed trimBefore(StreamId stream, long version) {
        return Trimmed.of(pool.call(stream.command("ETRIM", "MINVERSION", version)));
    }

    /**
     * Does the same as {@link #trim}, as an erasure: no restore undoes it, and {@link #purgeErased} removes it from the
     * archive. It also covers the events that were trimmed before, and all snapshots of the stream.
     */
    public Trimmed trimAndErase(StreamId stream, long keep) {
        return Trimmed.of(pool.call(stream.command("ETRIM", "MAXLEN", keep, "ERASE")));
    }

    /** Does the same as {@link #trimAndErase} for the events that are below a version. */
    public Trimmed trimBeforeAndErase(StreamId stream, long version) {
        return Trimmed.of(pool.call(stream.command("ETRIM", "MINVERSION", version, "ERASE")));
    }

    /**
     * Deletes the content of an event, and all snapshots of its stream. Readers get an event with the name
     * {@link Event#ERASED} in its place.
     */
    public Erased erase(UUID id) {
        return Erased.of(pool.call(new Command("EERASE", id)));
    }

    /**
     * Erases the snapshots of a stream, if it has any, and keeps its events. That is for snapshots with a wrong state:
     * an erasure of events takes the snapshots by itself. It first appends an empty event to the snapshots, so that a
     * decision that is under way can't store that state again. The count includes that event.
     */
    public Trimmed eraseSnapshots(StreamId stream) {
        return Snapshots.erase(pool, stream);
    }

    /**
     * Appends the notice {@link Event#FORGOTTEN} for read models, erases the stream's earlier events and its snapshots,
     * and waits until they have left all nodes and the archive. Repeat a call that has not succeeded.
     *
     * @throws SierraException {@code TIMEOUT} if that proof takes longer than the given time
     */
    public void forget(StreamId stream, Duration timeout) throws InterruptedException {
        forgetAll(List.of(stream), timeout);
    }

    /**
     * Works like {@link #forget} for several streams, with one proof for all. A proof takes seconds, and rewrites
     * files. If one of the streams does not exist, none is forgotten.
     */
    public void forgetAll(Collection<StreamId> streams, Duration timeout) throws InterruptedException {
        Deadline deadline = Deadline.after(timeout);
        streams.forEach(this::checkErasable);
        Position last = null;
        for (StreamId stream : streams) {
            last = notifyAndErase(stream);
        }
        if (last != null) {
            // An erasure's position covers only its bucket.
            awaitErased(streams.size() == 1 ? last : end(), Duration.ofNanos(deadline.nanosLeft()));
        }
    }

    /**
     * Does what {@link #forget} does, but does not wait for the proof, which takes as long as any node is down.
     *
     * @return the position to give to {@link #isForgotten}
     */
    public Position beginForget(StreamId stream) {
        checkErasable(stream);
        return notifyAndErase(stream);
    }

    /**
     * Returns whether the erasures up to a position have left all nodes and the archive, and starts the work that this
     * takes. Repeat the call until it returns true.
     */
    public boolean isForgotten(Position position) {
        return proofOf(position).done();
    }

    /** This deletes no event, but fails for a wrong stream or key, or a missing right, before read models are told. */
    private void checkErasable(StreamId stream) {
        trimBeforeAndErase(stream, 0);
    }

    private Position notifyAndErase(StreamId stream) {
        NewEvent notice = NewEvent.of(stream.id(), Event.FORGOTTEN).partitionKey(stream.withKey().partitionKey());
        Reply erased = pool.call(stream.command("ETRIM", "MINVERSION", Notices.append(pool, notice), "ERASE"));
        // A server of 0.11.0 leaves the snapshots. They are in the bucket of their stream, so one position covers both.
        return erased.get("snapshots").isNull() ? eraseSnapshots(stream).position() : erased.get("position").position();
    }

    private ErasedDeletion proofOf(Position last) {
        boolean hasArchive = !pool.call(new Command("EDELETED", last)).get("backup_done").isNull();
        // NOW could compact the trims of others before the archive has their events.
        return hasArchive ? purgeErased(last) : new ErasedDeletion(deleted(last, true), true, "", false);
    }

    /**
     * Waits for the proof with which {@link #forget} ends: the erasures up to a position have left all nodes and the
     * archive.
     *
     * @param last as for {@link #deleted}
     * @throws SierraException {@code TIMEOUT} if that takes longer than the given time
     */
    public void awaitErased(Position last, Duration timeout) throws InterruptedException {
        ErasedDeletion proof = Deadline.after(timeout)
                .poll(() -> proofOf(last), ErasedDeletion::done, DELETION_POLL_MILLIS);
        if (!proof.done()) {
            throw new SierraException(SierraException.TIMEOUT,
                    "the events are erased, but their data has not left all files yet, so repeat the call: " + proof);
        }
    }

    /**
     * Sets the retention policy of a prefix or a stream, or removes it if the policy has no limit.
     *
     * @throws SierraException {@code INVALIDARG} if a new policy would overrule another or be overruled, cancels the
     *     timeouts of a group, lacks a limit of the policy that it replaces, or has the id of a stream as its prefix
     */
    public void keep(Policy policy) {
        Retention.keep(pool, policy, Strictness.STRICT);
    }

    /** Works like {@link #keep(Policy)}. Only a store in format 7 takes a lenient call as intended. */
    public void keep(Policy policy, Strictness strictness) {
        Retention.keep(pool, policy, Objects.requireNonNull(strictness, "strictness"));
    }

    /** Works like {@link #keep(Policy)}, also for a policy that the server would refuse as a mistake. */
    public void forceKeep(Policy policy) {
        Retention.forceKeep(pool, policy);
    }

    /**
     * Counts what a policy would delete now, which can take 5 seconds. It stores and deletes nothing. It logs a warning
     * if events would expire before they are due in a group with a delay.
     */
    public DryRun dryRun(Policy policy) {
        return Retention.dryRun(pool, policy);
    }

    /** Returns all retention policies. */
    public List<PolicyState> policies() {
        return Retention.list(pool);
    }

    /**
     * Returns whether the deletions up to a position have left the files of all nodes.
     *
     * @param position {@link SierraDB#end()} for all deletions so far; the position of one deletion covers only its
     *     bucket
     * @param now whether to start the compaction at once
     */
    public Deletion deleted(Position position, boolean now) {
        return Deletion.of(pool.call(new Command("EDELETED", position, now ? List.of("NOW") : List.of())));
    }

    /**
     * Returns whether the deletions up to a position have left the files of all nodes, and the archive.
     *
     * @param position as for {@link #deleted}
     * @param purge whether to start the compaction, and to remove the content from the archive at once. No restore can
     *     undo any deletion up to the position afterwards. It needs {@code backup.to} on the server.
     */
    public BackupDeletion deletedFromBackup(Position position, boolean purge) {
        return BackupDeletion.of(pool.call(new Command("EDELETED", position, purge ? List.of("BACKUP") : List.of())));
    }

    /**
     * Starts the compaction, and removes the erasures up to a position from the archive at once. Trims can still be
     * undone. Repeat the call until its result is done. It needs {@code backup.to}.
     *
     * @param position as for {@link #deleted}
     */
    public ErasedDeletion purgeErased(Position position) {
        return ErasedDeletion.of(pool.call(new Command("EDELETED", position, "ERASED")));
    }

    /**
     * Returns whether the S3 bucket keeps old versions of objects, which {@link #deletedFromBackup} covers from store
     * format 8 on.
     */
    public boolean backupVersions() {
        return ErasedDeletion.hasVersions(pool.call(new Command("EDELETED", end())));
    }

    /**
     * Starts the compaction, and waits until all deletions so far have left the files of all nodes. A node that is down
     * is not done until it returns or is removed.
     *
     * @return the last state, which is not {@link Deletion#done() done} if the time ran out
     */
    public Deletion awaitDeleted(Duration timeout) throws InterruptedException {
        Deadline deadline = Deadline.after(timeout);
        Position end = end();
        return deadline.poll(() -> deleted(end, true), Deletion::done, DELETION_POLL_MILLIS);
    }
}
