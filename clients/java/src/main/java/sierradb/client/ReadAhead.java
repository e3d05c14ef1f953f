package sierradb.client;

import java.util.concurrent.TimeUnit;

/** Says how many jobs a worker asks for: only what it will finish soon, so that other workers get the rest. */
final class ReadAhead {
    /** The most jobs in one reply. */
    static final int READ_MAX = 1000;

    // The jobs that a worker takes beyond its free slots should last for this long.
    private static final long AHEAD_NANOS = TimeUnit.MILLISECONDS.toNanos(100);
    // A crash makes all jobs of the worker suspect.
    private static final int JOBS_PER_SLOT_MAX = 100;
    // The number of recent jobs that mostly make up the mean.
    private static final int MEAN_OVER = 8;

    private final int slots;
    private long meanNanos; // 0 until a job has ended

    ReadAhead(int slots) {
        this.slots = slots;
    }

    void noteJob(long nanos) {
        meanNanos = Math.max(1, meanNanos == 0 ? nanos : meanNanos + (nanos - meanNanos) / MEAN_OVER);
    }

    /**
     * Returns the count for the next read, or 0 if the worker has enough.
     *
     * @param free the slots that none of the worker's jobs can fill
     * @param queued the jobs that wait for a slot or for their stream
     */
    int count(int free, int queued) {
        long soon = meanNanos == 0 ? 0 : slots * AHEAD_NANOS / meanNanos;
        int ahead = (int) Math.min(soon, Math.min(slots * (JOBS_PER_SLOT_MAX - 1), READ_MAX));
        if (free == 0 && queued > ahead / 2) {
            return 0;
        }
        return Math.min(free + Math.max(ahead - queued, 0), READ_MAX);
    }
}
