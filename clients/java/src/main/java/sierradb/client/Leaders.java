package sierradb.client;

import java.lang.System.Logger.Level;
import java.net.InetAddress;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Knows which node leads each bucket, and has connections to those nodes, except for the current node of the pool. A
 * thread refreshes both while the program is busy, so no call waits for the table or for a node that is out of reach.
 */
final class Leaders {
    /** How long a call waits for a leader. A cluster replaces a silent leader in about that time. */
    static final int PATIENCE_MILLIS = 500;

    private static final Duration MAX_AGE = Duration.ofSeconds(2);
    private static final int PROBE_MILLIS = 2000;

    /**
     * The table costs the node and the client about as much as one append for each bucket, so a client that does
     * little must not ask for it. A refresh waits for so many calls for each partition, since HELLO gives only the
     * number of partitions.
     */
    private static final int CALLS_PER_PARTITION = 4;
    private static final int CALLS_PER_REFRESH_MAX = 4096;

    /**
     * The ids of the leaders' nodes by bucket, and whether the pool's node has a replica that is well. An id is empty
     * if it is unknown, or that of the pool's node.
     */
    private record Table(int partitions, List<String> ids, List<Boolean> local) {
        static final Table EMPTY = new Table(0, List.of(), List.of());
    }

    private final Pool pool;
    private final Ticks ticks = new Ticks();
    private final Map<String, Link> links = new ConcurrentHashMap<>();
    private final AtomicBoolean refreshing = new AtomicBoolean();
    private final AtomicLong calls = new AtomicLong(); // since the last refresh began
    private volatile long callsDue = Long.MAX_VALUE;
    private volatile Table table = Table.EMPTY;
    private volatile Deadline refreshAt = Deadline.after(Duration.ZERO);

    Leaders(Pool pool) {
        this.pool = pool;
    }

    /** Returns the link to the leader for the partition key of a command, if there is one. */
    Optional<Link> linkFor(String key) {
        return Route.parseKey(key).flatMap(id -> linkFor(id, true));
    }

    /** Returns the link to the leader for a stream, unless the pool's node has that stream itself. */
    Optional<Link> linkForRead(StreamId stream) {
        return linkFor(stream.withKey().partitionKey(), false);
    }

    private Optional<Link> linkFor(UUID key, boolean needsLeader) {
        boolean isWorthIt = calls.incrementAndGet() >= callsDue;
        if (isWorthIt && refreshAt.passed() && refreshing.compareAndSet(false, true)) {
            calls.set(0);
            Thread thread = new Thread(this::refresh, "sierradb-leaders");
            thread.setDaemon(true);
            thread.start();
        }
        Table known = table;
        if (known.ids().isEmpty() || known.partitions() == 0) {
            return Optional.empty();
        }
        int bucket = Route.bucketOf(key, known.partitions(), known.ids().size());
        return needsLeader || !known.local().get(bucket)
                ? Optional.ofNullable(links.get(known.ids().get(bucket))) : Optional.empty();
    }

    /** Takes the number of partitions that a node has reported. */
    void notePartitions(int partitions) {
        callsDue = Math.min((long) CALLS_PER_PARTITION * partitions, CALLS_PER_REFRESH_MAX);
    }

    Ticks ticks() {
        return ticks;
    }

    /** Gives up all connections, until the next refresh. */
    void dropAll() {
        links.values().forEach(Link::drop);
    }

    private void refresh() {
        try {
            new Survey().run();
        } catch (SierraException e) {
            SierraDB.LOG.log(Level.DEBUG, () -> "the leaders are unknown, so calls are forwarded: " + e.getMessage());
            table = Table.EMPTY;
            dropAll();
        } finally {
            refreshAt = Deadline.after(MAX_AGE);
            refreshing.set(false);
        }
    }

    /** Asks the current node of the pool for the leaders, and connects to them. */
    private final class Survey {
        private Connection home;

        void run() {
            Call call = new Call(pool, new Command("ECLUSTER", "STATE"), Call.Kind.SINGLE_TRY, this::exchange);
            ClusterState state = ClusterState.of(call.run());
            Map<String, String> reported = new LinkedHashMap<>(); // addresses by id
            List<String> ids = new ArrayList<>();
            for (ClusterState.Bucket bucket : state.buckets()) {
                Optional<ClusterState.Node> leader = state.nodes().stream()
                        .filter(n -> n.index() == bucket.leader().orElse(-1) && n.index() != state.node()).findFirst();
                String id = leader.flatMap(ClusterState.Node::id).map(UUID::toString).orElse("");
                ids.add(id);
                if (!id.isEmpty()) {
                    reported.put(id, leader.get().address());
                }
            }
            List<Boolean> local = state.buckets().stream().map(bucket -> bucket.replicas().stream()
                    .anyMatch(replica -> replica.node() == state.node() && replica.state().equals("ok"))).toList();
            table = new Table(home.partitions(), ids, local);
            links.values().stream().filter(link -> !reported.containsKey(link.id)).forEach(Link::drop);
            for (Host host : candidates(reported)) {
                boolean known = links.values().stream().anyMatch(link -> link.host.address().equals(host.address()));
                if (!known && !links.keySet().containsAll(reported.keySet())) {
                    probe(host);
                }
            }
            if (!links.isEmpty()) { // or the next append would have to ask, because of the replies above
                new Call(pool, Ticks.request(), Call.Kind.SINGLE_TRY, ticks::ask).run();
            }
        }

        private Reply exchange(Connection connection, Command command, int timeoutMillis) {
            home = connection;
            return connection.exchange(command, timeoutMillis);
        }

        /** The program's addresses come first, since a reported one may be of no use outside its network. */
        private List<Host> candidates(Map<String, String> reported) {
            Map<Address, Host> all = new LinkedHashMap<>();
            pool.hosts().forEach(host -> all.put(host.address(), host));
            for (Map.Entry<String, String> node : reported.entrySet()) {
                if (!links.containsKey(node.getKey())) {
                    home.address().at(node.getValue())
                            .ifPresent(a -> all.putIfAbsent(a, new Host(a, InetAddress::getAllByName)));
                }
            }
            all.remove(home.address());
            return List.copyOf(all.values());
        }

        /** The node's id decides, because an address such as 127.0.0.1 may lead to another store. */
        private void probe(Host host) {
            try {
                Connection connection = pool.connect(host, PROBE_MILLIS);
                String id = connection.nodeId();
                if (!table.ids().contains(id) || links.containsKey(id)) {
                    pool.discard(connection);
                    return;
                }
                Link link = new Link(id, host);
                link.giveBack(connection);
                links.put(id, link);
            } catch (SierraException e) {
                pool.checkOpen();
                SierraDB.LOG.log(Level.DEBUG, () -> "a leader may be out of reach: " + e.getMessage());
            }
        }
    }

    /** The connections to a node that has been reached at an address. */
    final class Link implements Lender {
        private final String id;
        private final Host host;
        private final Idle idle = new Idle(Idle.LIFETIME, 0, pool::discard);
        private final Pipelines appends = new Pipelines();
        private final Pipelines reads = new Pipelines();
        private boolean dropped; // guarded by this

        private Link(String id, Host host) {
            this.id = id;
            this.host = host;
        }

        @Override
        public Pipelines pipelines(boolean forAppends) {
            return forAppends ? appends : reads;
        }

        @Override
        public Connection take(int timeoutMillis) {
            Connection unused = idle.take();
            if (unused != null) {
                return unused;
            }
            Connection connection = pool.connect(host, timeoutMillis);
            if (!connection.nodeId().equals(id)) {
                pool.discard(connection);
                throw new SierraException(SierraException.CONNECTION, "another node is at " + host.address() + " now");
            }
            return connection;
        }

        @Override
        public synchronized void giveBack(Connection connection) {
            if (dropped || connection.isClosed() || connection.isRefused()) {
                pool.discard(connection);
            } else {
                idle.put(connection);
            }
        }

        /** Gives the node up until the next refresh. A connection that is in use is closed after its reply. */
        synchronized void drop() {
            links.remove(id, this);
            dropped = true;
            idle.takeAll().forEach(pool::discard);
        }
    }
}
