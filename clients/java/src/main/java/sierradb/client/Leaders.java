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
import java.util.function.Predicate;
import java.util.function.Supplier;

/**
 * Knows which node leads each bucket, and has connections to those nodes, except for the current node of the pool. A
 * thread refreshes both while the program is busy, so no call waits for the table or for a node that is out of reach.
 */
final class Leaders {
    private static final int PROBE_MILLIS = 2000;

    /**
     * The table costs the node and the client about as much as one append for each bucket, so a client that does
     * little must not ask for it. A refresh waits for so many calls for each partition, since HELLO gives only the
     * number of partitions.
     */
    private static final int CALLS_PER_PARTITION = 4;
    private static final int CALLS_PER_REFRESH_MAX = 4096;

    /**
     * The ids of the leaders' nodes by bucket, and whether the pool's node has a replica. An id is empty if it is
     * unknown or not needed.
     */
    private record Table(int partitions, List<String> ids, List<Boolean> local) {
        static final Table EMPTY = new Table(0, List.of(), List.of());
    }

    private final Pool pool;
    private final boolean routesAppends;
    private final LeaderTimes times;
    private final Ticks ticks = new Ticks();
    private final Map<String, Link> links = new ConcurrentHashMap<>();
    private final AtomicBoolean refreshing = new AtomicBoolean();
    private final AtomicLong calls = new AtomicLong(); // since the last refresh began
    private volatile long callsDue = Long.MAX_VALUE;
    private volatile Table table = Table.EMPTY;
    private volatile Deadline refreshAt = Deadline.after(Duration.ZERO);
    private int pauseSeconds; // owned by the refresh
    private String usualId = ""; // guarded by this

    Leaders(Pool pool, boolean routesAppends, LeaderTimes times) {
        this.pool = pool;
        this.times = times;
        this.routesAppends = routesAppends;
    }

    /** Returns the link to the leader for the partition key of a command, if there is one. */
    Optional<Link> linkFor(String key) {
        return Route.parseKey(key).flatMap(id -> linkFor(() -> id, true));
    }

    /** Returns the link to the leader for a stream, unless the pool's node has that stream itself. */
    Optional<Link> linkForRead(StreamId stream) {
        return linkFor(() -> stream.withKey().partitionKey(), false);
    }

    private Optional<Link> linkFor(Supplier<UUID> key, boolean needsLeader) {
        boolean isWorthIt = calls.incrementAndGet() >= callsDue;
        if (isWorthIt && refreshAt.passed() && refreshing.compareAndSet(false, true)) {
            calls.set(0);
            Thread thread = new Thread(this::refresh, "sierradb-leaders");
            thread.setDaemon(true);
            thread.start();
        }
        Table known = table;
        if (links.isEmpty() || known.ids().isEmpty() || known.partitions() == 0) {
            return Optional.empty();
        }
        int bucket = Route.bucketOf(key.get(), known.partitions(), known.ids().size());
        return needsLeader || !known.local().get(bucket)
                ? Optional.ofNullable(links.get(known.ids().get(bucket))) : Optional.empty();
    }

    /** Takes a new ordinary connection. The links keep the order for one usual node, so they end when that changes. */
    synchronized void noteUsualNode(Connection connection) {
        callsDue = connection.isOfLastRelease() ? Long.MAX_VALUE
                : Math.min((long) CALLS_PER_PARTITION * connection.partitions(), CALLS_PER_REFRESH_MAX);
        if (!connection.nodeId().equals(usualId)) {
            usualId = connection.nodeId();
            setTable(usualId, Table.EMPTY);
        }
    }

    private synchronized void setTable(String fromId, Table next) {
        table = fromId.equals(usualId) ? next : Table.EMPTY;
        links.values().stream().filter(link -> !table.ids().contains(link.id)).forEach(Link::drop);
    }

    private boolean lacks(String id) {
        return !id.isEmpty() && table.ids().contains(id) && !links.containsKey(id);
    }

    private synchronized void adopt(Link link) {
        if (lacks(link.id)) {
            links.put(link.id, link);
        } else {
            link.drop();
        }
    }

    /**
     * Opens a connection for a link. The server has to tell a wanted id before it gets anything else, because an
     * address such as 127.0.0.1 may lead to another store. It then refuses the reads that would show an event of which
     * the usual node may not have heard, so the order needs nothing else from the client.
     */
    private Connection connect(Host host, int usualNode, Predicate<String> isWanted, int timeoutMillis) {
        return pool.connect(host, timeoutMillis, connection -> {
            if (!isWanted.test(connection.exchange(new Command("CLIENT", "ROUTED", usualNode), timeoutMillis).text())) {
                throw new SierraException(SierraException.CONNECTION, "another server is at " + host.address());
            }
        });
    }

    Ticks ticks() {
        return ticks;
    }

    /** Gives up all connections, until the next refresh. */
    void dropAll() {
        links.values().forEach(Link::drop);
    }

    private void refresh() {
        boolean isNeeded = true;
        pauseSeconds = Math.min(Math.max(2 * pauseSeconds, times.pauseMinSeconds()), times.pauseMaxSeconds());
        try {
            Survey survey = new Survey();
            List<String> needed = survey.run();
            // The first nodes of a new cluster have all buckets only until the replicas have moved.
            isNeeded = routesAppends || !needed.isEmpty() || !survey.isSettled;
            if (links.keySet().containsAll(needed)) {
                pauseSeconds = times.pauseMinSeconds();
            }
        } catch (SierraException e) {
            SierraDB.LOG.log(Level.DEBUG, () -> "the leaders are unknown, so calls are forwarded: " + e.getMessage());
            setTable("", Table.EMPTY);
        } finally {
            refreshAt = Deadline.after(Duration.ofSeconds(isNeeded ? pauseSeconds : times.pauseMaxSeconds()));
            refreshing.set(false);
        }
    }

    /** Asks the current node of the pool for the leaders, and connects to them. */
    private final class Survey {
        private Connection home;
        private boolean isSettled;

        /** Returns the ids of the leaders that need a link, with an empty one for each that is unknown. */
        List<String> run() {
            Call call = new Call(pool, new Command("ECLUSTER", "STATE"), Call.Kind.SINGLE_TRY, this::exchange);
            ClusterState state = ClusterState.of(call.run());
            isSettled = state.settled();
            List<String> ids = new ArrayList<>();
            List<Boolean> local = new ArrayList<>();
            List<String> needed = new ArrayList<>();
            for (ClusterState.Bucket bucket : state.buckets()) {
                int leader = bucket.leader().orElse(-1);
                boolean isLocal = bucket.replicas().stream().anyMatch(replica -> replica.node() == state.node());
                String id = "";
                if (leader != state.node() && (routesAppends || !isLocal)) {
                    id = nodeOf(state, leader).flatMap(ClusterState.Node::id).map(UUID::toString).orElse("");
                    needed.add(id);
                }
                ids.add(id);
                local.add(isLocal);
            }
            setTable(home.nodeId(), new Table(home.partitions(), ids, local));
            for (Host host : candidates(state)) {
                boolean known = links.values().stream().anyMatch(link -> link.host.address().equals(host.address()));
                if (!known && needed.stream().anyMatch(Leaders.this::lacks)) {
                    probe(host, state.node());
                }
            }
            if (routesAppends && !links.isEmpty()) { // or the next append would have to ask
                new Call(pool, Ticks.request(), Call.Kind.SINGLE_TRY, ticks::ask).run();
            }
            return needed;
        }

        private static Optional<ClusterState.Node> nodeOf(ClusterState state, int index) {
            return state.nodes().stream().filter(node -> node.index() == index).findFirst();
        }

        private Reply exchange(Connection connection, Command command, int timeoutMillis) {
            home = connection;
            return connection.exchange(command, timeoutMillis);
        }

        /** The program's addresses come first, since a reported one may be of no use outside its network. */
        private List<Host> candidates(ClusterState state) {
            Map<Address, Host> all = new LinkedHashMap<>();
            pool.hosts().forEach(host -> all.put(host.address(), host));
            String own = nodeOf(state, state.node()).map(ClusterState.Node::address).orElse("");
            for (ClusterState.Node node : state.nodes()) {
                if (lacks(node.id().map(UUID::toString).orElse(""))) {
                    home.address().at(node.address()).filter(a -> home.address().allows(a, home.ip(), own))
                            .ifPresent(a -> all.putIfAbsent(a, new Host(a, InetAddress::getAllByName)));
                }
            }
            all.remove(home.address());
            return List.copyOf(all.values());
        }

        private void probe(Host host, int usualNode) {
            try {
                Connection connection = connect(host, usualNode, Leaders.this::lacks, PROBE_MILLIS);
                Link link = new Link(connection.nodeId(), host, usualNode);
                link.giveBack(connection);
                adopt(link);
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
        private final int usualNode;
        private final Idle idle = new Idle(Idle.LIFETIME, 0, pool::discard);
        private final Pipelines appends = new Pipelines();
        private final Pipelines reads = new Pipelines();
        private boolean dropped; // guarded by this

        private Link(String id, Host host, int usualNode) {
            this.id = id;
            this.host = host;
            this.usualNode = usualNode;
        }

        @Override
        public Pipelines pipelines(boolean forAppends) {
            return forAppends ? appends : reads;
        }

        @Override
        public Connection take(int timeoutMillis) {
            Connection unused = idle.take();
            return unused != null ? unused : connect(host, usualNode, id::equals, timeoutMillis);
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
