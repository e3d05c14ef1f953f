package sierradb.client;

import java.lang.System.Logger.Level;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;

/**
 * Keeps causes before their effects for a client that appends at several nodes. Each append names the highest tick that
 * the client has got, and its reply has a new one. Other replies have none, so after those the client asks its current
 * node for a tick before it appends elsewhere.
 */
final class Ticks {
    // How many replies had no tick, and for how many of them the client has got one since.
    private final AtomicLong received = new AtomicLong();
    private final AtomicLong covered = new AtomicLong();
    private final Lock asking = new ReentrantLock();
    private long highest; // guarded by this, as is below
    private long below; // the highest of the ticks that have come since, and were lower

    /** Returns the command that exchanges ticks with a node. */
    static Command request() {
        return new Command("ETICK").takeTick();
    }

    synchronized long highest() {
        return highest;
    }

    /**
     * Takes the tick of a reply, which replaces the one that its command has named. So a tick that no clock will reach,
     * as after a restore, does not slow down all later appends.
     */
    synchronized void note(long named, long got) {
        below = Math.max(got, below);
        if (got > highest || named == highest) {
            highest = below;
            below = 0;
        }
    }

    /** Notes a reply without a tick, before the program gets it. */
    void noteReceived() {
        received.incrementAndGet();
    }

    /**
     * Gets a tick for all that the client has received, unless it has one, and returns whether it has one then.
     * Concurrent appends share the request. It is not retried, since an append can take the usual way instead.
     */
    boolean askIfNeeded(Pool pool) {
        long needed = received.get();
        if (covered.get() >= needed) {
            return true;
        }
        try {
            if (!asking.tryLock(pool.leaderPatienceMillis(), TimeUnit.MILLISECONDS)) {
                return false;
            }
        } catch (InterruptedException e) {
            throw SierraException.interrupted(e);
        }
        try {
            if (covered.get() < needed) {
                askCurrentNode(pool);
            }
            return true;
        } catch (SierraException e) {
            if (e.is(SierraException.INTERRUPTED)) {
                throw e;
            }
            SierraDB.LOG.log(Level.DEBUG, () -> "no tick has come, so an append is forwarded: " + e.getMessage());
            return false;
        } finally {
            asking.unlock();
        }
    }

    private void askCurrentNode(Pool pool) {
        long generation = pool.generation();
        Connection connection = pool.take(generation, pool.leaderPatienceMillis());
        try {
            ask(connection, request(), pool.leaderPatienceMillis());
        } finally {
            pool.giveBack(pool.node(generation), connection);
        }
    }

    /** Sends a {@link #request} to the current node. */
    Reply ask(Connection connection, Command request, int timeoutMillis) {
        long noted = received.get();
        Reply reply = connection.exchange(request, timeoutMillis);
        covered.accumulateAndGet(noted, Math::max);
        return reply;
    }
}
