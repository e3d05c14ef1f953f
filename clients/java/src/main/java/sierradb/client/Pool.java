package sierradb.client;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;

/**
 * Connections to the nodes of a cluster, and the choice of the node that gets the next request. Each failover begins a
 * generation, and retires the connections of earlier ones: behind a load balancer, only a new one reaches another node.
 */
final class Pool {
    // After a node has refused a connection, calls wait for the open ones, each for a while before it asks again.
    private static final Duration FULL_FOR = Duration.ofSeconds(5);
    private static final int WAIT_MILLIS = 2000;
    // The generation of the connections to the leaders, which no other call can use.
    private static final long ROUTED = -1;

    /** Lends the connections of one generation. */
    private record Current(Pool pool, long generation) implements Lender {
        @Override
        public Connection take(int timeoutMillis) {
            return pool.take(generation, timeoutMillis);
        }

        @Override
        public void giveBack(Connection connection) {
            pool.giveBack(pool.node(generation), connection);
        }

        @Override
        public Pipelines pipelines(boolean forAppends) {
            return forAppends ? pool.appends : pool.reads;
        }
    }

    private final Pool shared; // the pool of the client's calls, which may be this one
    private final List<Host> hosts;
    private final Options options;
    private final Mistakes mistakes;
    private final AtomicBoolean answered;
    private final AtomicLong generation; // shared by all pools of a client
    private final Semaphore turns;
    private final List<Idle> idle = new ArrayList<>();
    private final Pipelines appends = new Pipelines();
    private final Pipelines reads = new Pipelines();
    private final Set<Connection> open = ConcurrentHashMap.newKeySet();
    private final Set<Connection> leasing = ConcurrentHashMap.newKeySet();
    private final CountDownLatch stopped = new CountDownLatch(1);
    private final Leaders leaders;
    private final AtomicBoolean owesRoom = new AtomicBoolean(); // the next connection that comes back is closed
    private final OutageLog outage = new OutageLog();
    private volatile Deadline fullUntil = Deadline.after(Duration.ZERO);
    private volatile boolean closed;
    private volatile Connection lastUsed;

    Pool(List<Host> hosts, Options options) {
        this(hosts, options, new Mistakes(), new AtomicBoolean(), new AtomicLong(), null);
    }

    private Pool(List<Host> hosts, Options options, Mistakes mistakes, AtomicBoolean answered, AtomicLong generation,
            Pool shared) {
        this.shared = shared == null ? this : shared;
        this.hosts = hosts;
        this.options = options;
        this.mistakes = mistakes;
        this.answered = answered;
        leaders = shared == null
                ? new Leaders(this, options.appendsToLeaders(), options.leaderTimes()) : shared.leaders;
        this.generation = generation;
        turns = new Semaphore(options.maxConnections(), true);
        hosts.forEach(host -> idle.add(new Idle(Idle.LIFETIME, 1, this::retire)));
    }

    /** Returns a pool for one loop. The server ties lag and leases to a connection, and a blocking read occupies it. */
    Pool dedicated() {
        return dedicated(options.name());
    }

    /** Returns such a pool whose connections have another name. */
    Pool dedicated(String name) {
        checkOpen();
        return new Pool(hosts, options.name(name), mistakes, answered, generation, shared);
    }

    /** Sends a command that is safe to repeat until it is answered, or the patience is used up. */
    Reply call(Command command) {
        return new Call(this, command, Call.Kind.REPEATABLE).run();
    }

    /** Sends a command that reads one partition or one event, and never blocks. It may share a connection. */
    Reply read(Command command) {
        return new Call(this, command, Call.Kind.REPEATABLE).runRead(Optional.empty());
    }

    /** Sends a command that reads one stream, to a node that has the stream if the client routes its reads. */
    Reply read(StreamId stream, Command command) {
        if (!options.routesReads() || closed) {
            return read(command);
        }
        return new Call(this, command, Call.Kind.REPEATABLE).runRead(leaders.linkForRead(stream));
    }

    /** Sends a command of the program, and tells it if the outcome is unknown. */
    Reply execute(Command command, Call.Kind kind) {
        Call call = new Call(this, command, kind);
        try {
            return call.run();
        } catch (SierraException e) {
            throw call.isUncertain() ? new UnknownOutcomeException(e) : e;
        }
    }

    /**
     * Sends a command that may remove something. If an earlier try may have been carried out, NOTFOUND is no error, and
     * any other error names the effect.
     */
    void remove(Command command, String effect) {
        Call call = new Call(this, command, Call.Kind.REPEATABLE);
        try {
            call.run();
        } catch (SierraException e) {
            if (!call.isUncertain()) {
                throw e;
            }
            if (!e.is(SierraException.NOTFOUND)) {
                throw new SierraException(e.code(),
                        e.text() + "; " + effect + " by a try without a reply: check that, or repeat the call", e);
            }
        }
    }

    OutageLog outage() {
        return shared.outage;
    }

    Mistakes mistakes() {
        return mistakes;
    }

    ErrorLog errorLog() {
        return options.errorLog();
    }

    Optional<Tracing> tracing() {
        return options.tracing();
    }

    boolean addsCorrelationTag() {
        return options.addsCorrelationTag();
    }

    Duration patience() {
        return options.patience();
    }

    /** Returns how long a call keeps trying if no node has ever answered. */
    Duration firstContact() {
        return options.firstContact();
    }

    Address address(int node) {
        return hosts.get(node).address();
    }

    List<Host> hosts() {
        return hosts;
    }

    /** Returns the link to the leader for the partition key of an append, if the append may go there. */
    Optional<Leaders.Link> leaderOf(String key) {
        if (!options.appendsToLeaders() || closed) {
            return Optional.empty();
        }
        return leaders.linkFor(key).filter(link -> leaders.ticks().askIfNeeded(this));
    }

    int leaderPatienceMillis() {
        return options.leaderTimes().patienceMillis();
    }

    int nodes() {
        return hosts.size();
    }

    long generation() {
        return generation.get();
    }

    int node(long in) {
        return (int) (in % nodes());
    }

    /** Fails over to the next node, unless another thread has done so. */
    void leave(long from) {
        generation.compareAndSet(from, from + 1);
    }

    /** Returns the connection of the last call, and keeps it open, because its leases end with it. */
    Connection beginLeases() {
        Connection connection = lastUsed;
        leasing.add(connection);
        return connection;
    }

    /** Returns a connection that has leases of a worker, if there is one. */
    Optional<Connection> leasing() {
        return leasing.stream().filter(connection -> !connection.isClosed()).findAny();
    }

    /** Closes the connections that a failover has retired, except those that still have leases. */
    void endLeasesExcept(Set<Connection> kept) {
        leasing.retainAll(kept);
        open.stream().filter(connection -> connection.generation() < generation()).forEach(this::retire);
    }

    /** Keeps a load balancer from closing the connections as idle. */
    void ping() {
        open.forEach(Connection::ping);
    }

    /** Returns whether a node has ever answered this client. */
    boolean wasAnswered() {
        return answered.get();
    }

    void noteAnswer() {
        answered.set(true);
    }

    void beginTurn(Deadline deadline) throws InterruptedException {
        if (!turns.tryAcquire(deadline.nanosLeft(), TimeUnit.NANOSECONDS)) {
            throw new SierraException(SierraException.CONNECTION,
                    "all " + options.maxConnections() + " connections were in use for " + patience());
        }
    }

    void endTurn() {
        turns.release();
    }

    Lender lender(long in) {
        return new Current(this, in);
    }

    Connection take(long in, int timeoutMillis) {
        checkOpen();
        for (Connection c = unused(in, timeoutMillis); c != null; c = unused(in, timeoutMillis)) {
            if (c.generation() >= in) {
                return c;
            }
            retire(c);
        }
        try {
            Connection connection = connect(hosts.get(node(in)), in, timeoutMillis, anyNode -> { });
            leaders.noteUsualNode(connection);
            return connection;
        } catch (SierraException e) {
            leaders.dropAll(); // they may be why the node has no room for another connection
            throw e;
        }
    }

    private Connection unused(long in, int timeoutMillis) {
        Idle unused = idle.get(node(in));
        return fullUntil.passed() || count(in) == 0 ? unused.take()
                : unused.await(Math.min(timeoutMillis, WAIT_MILLIS));
    }

    private long count(long in) {
        return open.stream().filter(connection -> connection.generation() == in).count();
    }

    /** Takes a refusal for too many connections, and returns whether the caller can hope for one of this client's. */
    boolean makeRoom(long in) {
        fullUntil = Deadline.after(FULL_FOR);
        shared.fullUntil = fullUntil;
        if (count(in) > 0) {
            return true;
        }
        if (shared.count(in) < 2) {
            return false;
        }
        Connection spare = shared.idle.get(node(in)).take();
        if (spare == null) {
            shared.owesRoom.set(true);
        } else {
            shared.discard(spare);
        }
        return true;
    }

    /** Opens a connection to a leader, which is closed with the pool at the latest. */
    Connection connect(Host host, int timeoutMillis, Consumer<Connection> vet) {
        return connect(host, ROUTED, timeoutMillis, vet);
    }

    private Connection connect(Host host, long in, int timeoutMillis, Consumer<Connection> vet) {
        Connection connection = new Connection(host, leaders.ticks(), in);
        open.add(connection);
        try {
            checkOpen(); // close may have missed the new connection
            connection.open(options, timeoutMillis, vet);
            noteAnswer();
            return connection;
        } catch (RuntimeException e) {
            discard(connection);
            boolean stays = e instanceof SierraException refusal && refusal.isFull() && shared.count(in) > 0;
            if (!isCancelled() && !stays) {
                connection.noteFailure();
            }
            throw e;
        }
    }

    /** Takes a connection back. If it has broken by itself, the idle ones to its node probably have, too. */
    void giveBack(int node, Connection connection) {
        if (connection.isRefused() || (!connection.isClosed() && owesRoom.compareAndSet(true, false))) {
            discard(connection);
            return;
        }
        if (!connection.isClosed()) {
            lastUsed = connection;
            idle.get(node).put(connection);
            return;
        }
        if (isCancelled()) {
            discard(connection);
            return;
        }
        connection.noteFailure();
        discard(connection);
        idle.get(node).takeAll().forEach(this::discard);
    }

    /** Returns whether the program has ended the current thread's call, so that the node is not to blame. */
    private boolean isCancelled() {
        return closed || Thread.currentThread().isInterrupted();
    }

    private void retire(Connection connection) {
        if (!leasing.contains(connection)) {
            discard(connection);
        }
    }

    void discard(Connection connection) {
        connection.close();
        open.remove(connection);
    }

    /** Waits, and returns false as soon as the pool is stopped. */
    boolean pause(long millis) {
        try {
            return !stopped.await(millis, TimeUnit.MILLISECONDS);
        } catch (InterruptedException e) {
            throw SierraException.interrupted(e);
        }
    }

    /** Ends all retries. From now on, each call gets one try. */
    void stop() {
        stopped.countDown();
    }

    boolean isStopped() {
        return stopped.getCount() == 0;
    }

    /** Ends all calls, including those that wait for a reply. */
    void close() {
        closed = true;
        stop();
        open.forEach(this::discard);
    }

    void checkOpen() {
        if (closed) {
            throw SierraException.closed();
        }
    }
}
