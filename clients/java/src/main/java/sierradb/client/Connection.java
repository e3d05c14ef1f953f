package sierradb.client;

import java.io.IOException;
import java.lang.System.Logger.Level;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.SocketException;
import java.net.UnknownHostException;
import java.security.GeneralSecurityException;
import java.security.cert.CertificateException;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;

/**
 * A connection to one node. It either exchanges one command at a time, or belongs to a {@link Pipeline}, in which one
 * thread writes while another reads. Any thread may close it, and may ping it outside a pipeline.
 */
final class Connection {
    private static final int CONNECT_MILLIS = 3000;
    private static final int CONNECT_MIN_MILLIS = 1000;
    private static final int DRAIN_MAX_MILLIS = 60_000;
    // Such a server lacks options and fields on which the client relies.
    private static final Pattern TOO_OLD = Pattern.compile("^0\\.(\\d|10)\\.");

    /**
     * A command in the form that this connection sends.
     *
     * @param namedTick is empty unless the command has AFTER_TICK, and so gets a tick in its reply
     * @param asksForTick whether ETICK follows the command
     */
    record Request(Command command, OptionalLong namedTick, boolean asksForTick) {
    }

    private final Host host;
    private final Address address;
    private final Ticks ticks;
    private final long generation;
    private final Lock inUse = new ReentrantLock(); // guards the wire and the next two fields
    private boolean hasServed;
    private int unreadPings;
    private volatile TimedSocket socket = new TimedSocket(this::close);
    private volatile boolean closed;
    private volatile boolean isRefused;
    private InetAddress ip;
    private Wire wire;
    private String nodeId = "";
    private int partitions;
    private boolean usesTicks;
    private boolean isOfLastRelease;
    private Boolean takesPacked; // null until the first packed transaction outside a pipeline
    private long argumentMax = Long.MAX_VALUE;
    private long commandMax = Long.MAX_VALUE;

    Connection(Host host, Ticks ticks, long generation) {
        this.generation = generation;
        this.host = host;
        this.ticks = ticks;
        address = host.address();
    }

    /** Connects, logs in, and checks the version of the node. Before the login, vet may refuse the node. */
    void open(Options options, int timeoutMillis, Consumer<Connection> vet) {
        try {
            connect(Math.min(timeoutMillis, CONNECT_MILLIS));
            socket.setTcpNoDelay(true);
            socket.setKeepAlive(true);
            socket.setSoTimeout(timeoutMillis);
            Socket stream = address.tls() ? handshake(options.tls()) : socket;
            wire = new Wire(stream);
        } catch (IOException | GeneralSecurityException e) {
            throw lost(e);
        }
        vet.accept(this);
        Command hello = new Command("HELLO", 3);
        if (!address.user().isEmpty() || !address.password().isEmpty()) {
            hello.add("AUTH", address.user().isEmpty() ? "default" : address.user(), address.password());
        }
        Reply node = exchange(hello.option("SETNAME", options.name().isEmpty() ? null : options.name()), timeoutMillis);
        String version = node.get("version").text();
        if (TOO_OLD.matcher(version).find()) {
            close();
            throw new SierraException(SierraException.NOPROTO, "the server runs SierraDB " + version
                    + ", and this client needs 0.11.0 or newer: upgrade the servers first");
        }
        isOfLastRelease = version.startsWith("0.11.");
        nodeId = node.get("peer_id").text();
        partitions = node.get("num_partitions").integer();
        argumentMax = node.get("max_argument_bytes").number();
        commandMax = node.get("max_command_bytes").number();
        if (!isOfLastRelease) {
            exchange(new Command("CLIENT", "COMMIT-TIMES", "ON"), timeoutMillis);
        }
        usesTicks = options.appendsToLeaders();
    }

    /** Returns whether the client sends appends to the leaders, and so names ticks. */
    boolean usesTicks() {
        return usesTicks;
    }

    /** Connects to the first IP address of the host that accepts. The addresses share the time. */
    private void connect(int timeoutMillis) throws IOException {
        List<InetAddress> candidates = host.resolve();
        int share = Math.max(timeoutMillis / candidates.size(), CONNECT_MIN_MILLIS);
        for (int i = 0;; i++) {
            ip = candidates.get(i);
            if (closed) { // close may have missed the new socket
                throw new SocketException("Socket closed");
            }
            try {
                socket.connect(new InetSocketAddress(ip, address.port()), share);
                return;
            } catch (IOException e) {
                if (i == candidates.size() - 1 || Thread.currentThread().isInterrupted()) {
                    throw e;
                }
            }
            noteFailure();
            socket.close();
            socket = new TimedSocket(this::close);
        }
    }

    Address address() {
        return address;
    }

    /** Returns the generation of its pool in which the connection was made. */
    long generation() {
        return generation;
    }

    String nodeId() {
        return nodeId;
    }

    InetAddress ip() {
        return ip;
    }

    boolean isOfLastRelease() {
        return isOfLastRelease;
    }

    int partitions() {
        return partitions;
    }

    /** Makes the next connections to the host try its other IP addresses first. */
    void noteFailure() {
        host.noteFailure(ip);
    }

    private Socket handshake(SSLContext context) throws IOException {
        SSLSocket tls = (SSLSocket) context.getSocketFactory()
                .createSocket(socket, address.host(), address.port(), true);
        SSLParameters parameters = tls.getSSLParameters();
        parameters.setEndpointIdentificationAlgorithm("HTTPS");
        tls.setSSLParameters(parameters);
        tls.startHandshake();
        return tls;
    }

    /** Sends a command and returns its reply. After an error other than a reply, the connection is closed. */
    Reply exchange(Command command, int timeoutMillis) {
        if (takesPacked == null && command.isPackedWithin(argumentMax, commandMax)) {
            takesPacked = askForPacking(timeoutMillis);
        }
        return transmit(prepare(command, false), timeoutMillis);
    }

    private boolean askForPacking(int timeoutMillis) {
        try {
            return PackedEvents.areTaken(exchange(PackedEvents.question(), timeoutMillis));
        } catch (SierraException refusal) {
            if (isClosed() || isRefused) {
                throw refusal;
            }
            return false;
        }
    }

    /**
     * Sends a read and ETICK together. A node takes that tick when it sends the reply, so the tick covers the events
     * that were read, and costs no round trip.
     */
    Reply readWithTick(Command command, int timeoutMillis) {
        return transmit(prepare(command, true), timeoutMillis);
    }

    /** Adapts a command to the node, or refuses it. */
    Request prepare(Command given, boolean asksForTick) {
        boolean staysPacked = Boolean.TRUE.equals(takesPacked) && given.isPackedWithin(argumentMax, commandMax);
        Command form = staysPacked ? given : given.unpacked();
        Command command = isOfLastRelease ? form.forLastRelease() : form;
        OptionalLong named = OptionalLong.empty();
        if (usesTicks && command.takesTick()) {
            named = OptionalLong.of(ticks.highest());
            command = command.afterTick(named.getAsLong());
        }
        checkSize(command);
        return new Request(command, named, asksForTick && usesTicks);
    }

    private Reply transmit(Request request, int timeoutMillis) {
        inUse.lock();
        try {
            long drainMillis = 0;
            if (request.command().isSmall()) {
                write(request);
                flush();
            } else {
                drainMillis = writeLarge(request, timeoutMillis);
            }
            return read(request, timeoutMillis + (int) drainMillis);
        } finally {
            inUse.unlock();
        }
    }

    /** Returns how long the end of the command may stay in buffers, which a slow link takes a while to drain. */
    private long writeLarge(Request request, int timeoutMillis) {
        long began = System.nanoTime();
        socket.setWriteTimeout(timeoutMillis);
        write(request);
        flush();
        socket.setWriteTimeout(0);
        return Math.min(TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - began), DRAIN_MAX_MILLIS);
    }

    /** Adds a request to the buffer. After an error, the connection is closed. */
    void write(Request request) {
        boolean isWritten = false;
        try {
            wire.write(request.command().words());
            if (request.asksForTick()) {
                wire.write(new Command("ETICK").words());
            }
            isWritten = true;
        } catch (IOException e) {
            throw lost(e);
        } finally {
            if (!isWritten) {
                close();
            }
        }
    }

    void flush() {
        try {
            wire.flush();
        } catch (IOException e) {
            close();
            throw lost(e);
        }
    }

    /** Returns the reply to the oldest request. After an error other than a reply, the connection is closed. */
    Reply read(Request request, int timeoutMillis) {
        boolean gotTick = false;
        try {
            Reply reply = readReply(request.asksForTick(), timeoutMillis + request.command().blockMillis());
            request.namedTick().ifPresent(named -> ticks.note(named, reply.get("tick").numberOr(named)));
            gotTick = request.namedTick().isPresent();
            return reply;
        } finally {
            if (!gotTick && !request.asksForTick()) {
                ticks.noteReceived();
            }
        }
    }

    private Reply readReply(boolean asksForTick, int timeoutMillis) {
        boolean answered = false;
        try {
            socket.setSoTimeout(timeoutMillis);
            readPings();
            if (asksForTick) {
                unreadPings++; // if the read is refused, the tick is skipped like the reply to a PING
            }
            Reply reply = wire.read();
            if (asksForTick) {
                unreadPings--;
                ticks.note(0, wire.read().get("tick").number());
            }
            answered = true;
            hasServed = true;
            return reply;
        } catch (SierraException e) {
            answered = !e.getMessage().startsWith("ERR Protocol error");
            isRefused |= e.isFull();
            throw e;
        } catch (IOException e) {
            throw lost(e);
        } finally {
            if (!answered) {
                close();
            }
        }
    }

    /** Returns whether the node has no room for this connection. It tells an admin so only after the login. */
    boolean isRefused() {
        return isRefused;
    }

    /** Sends PING unless a command is under way. To wait for the reply could time out, and close the connection. */
    void ping() {
        if (!inUse.tryLock()) {
            return;
        }
        try {
            if (hasServed && !closed) {
                wire.write(new Command("PING").words());
                wire.flush();
                unreadPings++;
            }
        } catch (IOException e) {
            close();
        } finally {
            inUse.unlock();
        }
    }

    private void readPings() throws IOException {
        for (; unreadPings > 0; unreadPings--) {
            try {
                wire.read();
            } catch (SierraException e) {
                SierraDB.LOG.log(Level.DEBUG, "node " + address + " has refused a PING", e);
            }
        }
    }

    /** A node closes the connection after a command that is too large, which would look like an unknown outcome. */
    private void checkSize(Command command) {
        for (byte[] word : command.words()) {
            if (word.length > argumentMax) {
                throw new SierraException(SierraException.TOOLARGE,
                        "an argument has " + word.length + " bytes, and the node accepts " + argumentMax);
            }
        }
        if (command.size() > commandMax) {
            throw new SierraException(SierraException.TOOLARGE,
                    "the command has " + command.size() + " bytes, and the node accepts " + commandMax);
        }
    }

    private SierraException lost(Exception cause) {
        // An interrupt closes the socket on which a virtual thread waits, which says nothing about the node.
        if (Thread.currentThread().isInterrupted()) {
            return SierraException.interrupted(cause);
        }
        String code = cause.getCause() instanceof CertificateException
                ? SierraException.CERTIFICATE : SierraException.CONNECTION;
        String why = cause instanceof UnknownHostException ? "unknown host" : cause.getMessage();
        return new SierraException(code, "node " + address + ": " + why, cause);
    }

    boolean isClosed() {
        return socket.isClosed();
    }

    /** Closes the socket below TLS, because closing TLS waits for a thread that is blocked in a write. */
    void close() {
        closed = true;
        try {
            socket.close();
        } catch (IOException e) {
            SierraDB.LOG.log(Level.DEBUG, "closing the connection to " + address, e);
        }
    }
}
