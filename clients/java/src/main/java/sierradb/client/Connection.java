package sierradb.client;

import static java.nio.charset.StandardCharsets.UTF_8;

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
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;
import java.util.regex.Pattern;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import redis.clients.jedis.exceptions.JedisConnectionException;
import redis.clients.jedis.exceptions.JedisDataException;

/**
 * A connection to one node, for one command at a time. Any thread may ping or close it.
 *
 * <p>This is the only class that uses Jedis, and it uses only the part that is the same in Jedis 5 to 8.
 */
final class Connection {
    private static final int CONNECT_MILLIS = 3000;
    private static final int CONNECT_MIN_MILLIS = 1000;
    // A command of this size fits the socket's buffer, so writing it never blocks.
    private static final int UNBLOCKED_BYTES = 8 << 10;
    private static final int DRAIN_MAX_MILLIS = 60_000;
    private static final int WORD_FRAMING = 16;
    // Such a server lacks options and fields on which the client relies.
    private static final Pattern TOO_OLD = Pattern.compile("^0\\.(\\d|10)\\.");

    private final Host host;
    private final Address address;
    private final Ticks ticks;
    private final long generation;
    private final Lock inUse = new ReentrantLock(); // guards the wire and the next two fields
    private boolean hasServed;
    private int unreadPings;
    private volatile TimedSocket socket = new TimedSocket(this::close);
    private volatile boolean closed;
    private InetAddress ip;
    private Wire wire;
    private String nodeId = "";
    private int partitions;
    private boolean usesTicks;
    private boolean isOfLastRelease;
    private long argumentMax = Long.MAX_VALUE;
    private long commandMax = Long.MAX_VALUE;

    Connection(Host host, Ticks ticks, long generation) {
        this.generation = generation;
        this.host = host;
        this.ticks = ticks;
        address = host.address();
    }

    /** Connects, logs in, and checks the version of the node. */
    void open(Options options, int timeoutMillis) {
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
        usesTicks = options.appendsToLeaders() || options.routesReads();
    }

    /** Returns whether the client sends commands to the leaders, and so names ticks. */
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
    Reply exchange(Command given, int timeoutMillis) {
        Command command = isOfLastRelease ? given.forLastRelease() : given;
        boolean gotTick = false;
        try {
            if (!usesTicks || !command.takesTick()) {
                return transmit(command, false, timeoutMillis);
            }
            long named = ticks.highest();
            Reply reply = transmit(command.afterTick(named), false, timeoutMillis);
            ticks.note(named, reply.get("tick").numberOr(named));
            gotTick = true;
            return reply;
        } finally {
            if (!gotTick) {
                ticks.noteReceived();
            }
        }
    }

    /**
     * Sends a read and ETICK together. A node takes that tick when it sends the reply, so the tick covers the events
     * that were read, and costs no round trip.
     */
    Reply readWithTick(Command command, int timeoutMillis) {
        return transmit(command, true, timeoutMillis);
    }

    private Reply transmit(Command command, boolean asksForTick, int timeoutMillis) {
        List<byte[]> words = command.words();
        long size = checkSize(words);
        boolean answered = false;
        inUse.lock();
        try {
            socket.setSoTimeout(timeoutMillis + command.blockMillis());
            readPings();
            if (asksForTick) {
                wire.buffer(words);
                wire.send(new Command("ETICK").words());
                unreadPings++; // if the read is refused, the tick is skipped like the reply to a PING
            } else if (size > UNBLOCKED_BYTES) {
                writeLarge(words, timeoutMillis);
            } else {
                wire.send(words);
            }
            Reply reply = new Reply(wire.getOne());
            if (asksForTick) {
                unreadPings--;
                ticks.note(0, new Reply(wire.getOne()).get("tick").number());
            }
            answered = true;
            hasServed = true;
            return reply;
        } catch (JedisDataException e) {
            answered = !e.getMessage().startsWith("ERR Protocol error");
            throw SierraException.fromReply(decoded(e.getMessage()));
        } catch (IOException | JedisConnectionException e) {
            throw lost(e);
        } finally {
            inUse.unlock();
            if (!answered) {
                close();
            }
        }
    }

    /** Jedis makes a character of each byte of an error, and extends its sign. */
    private static String decoded(String error) {
        byte[] bytes = new byte[error.length()];
        for (int i = 0; i < bytes.length; i++) {
            bytes[i] = (byte) error.charAt(i);
            if ((char) bytes[i] != error.charAt(i)) { // this release of Jedis has decoded the text
                return error;
            }
        }
        return new String(bytes, UTF_8);
    }

    /** Sends PING unless a command is under way. To wait for the reply could time out, and close the connection. */
    void ping() {
        if (!inUse.tryLock()) {
            return;
        }
        try {
            if (hasServed && !closed) {
                wire.send(new Command("PING").words());
                unreadPings++;
            }
        } catch (JedisConnectionException e) {
            close();
        } finally {
            inUse.unlock();
        }
    }

    private void readPings() {
        for (; unreadPings > 0; unreadPings--) {
            try {
                wire.getOne();
            } catch (JedisDataException e) {
                SierraDB.LOG.log(Level.DEBUG, "node " + address + " has refused a PING", e);
            }
        }
    }

    /** A node closes the connection after a command that is too large, which would look like an unknown outcome. */
    private long checkSize(List<byte[]> words) {
        long size = 0;
        for (byte[] word : words) {
            if (word.length > argumentMax) {
                throw new SierraException(SierraException.TOOLARGE,
                        "an argument has " + word.length + " bytes, and the node accepts " + argumentMax);
            }
            size += word.length + WORD_FRAMING;
        }
        if (size > commandMax) {
            throw new SierraException(SierraException.TOOLARGE,
                    "the command has " + size + " bytes, and the node accepts " + commandMax);
        }
        return size;
    }

    private void writeLarge(List<byte[]> words, int timeoutMillis) throws IOException {
        long began = System.nanoTime();
        socket.setWriteTimeout(timeoutMillis);
        wire.send(words);
        socket.setWriteTimeout(0);
        // The end of the command is still in buffers. If the link is slow, they take a while to drain, too.
        long took = TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - began);
        socket.setSoTimeout(socket.getSoTimeout() + (int) Math.min(took, DRAIN_MAX_MILLIS));
    }

    private SierraException lost(Exception e) {
        Throwable cause = e instanceof JedisConnectionException && e.getCause() != null ? e.getCause() : e;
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

    /** The protocol of Jedis on a socket that is connected already, without a greeting or retries of its own. */
    private static final class Wire extends redis.clients.jedis.Connection {
        Wire(Socket connected) {
            super(() -> connected);
        }

        void buffer(List<byte[]> words) {
            sendCommand(() -> words.get(0), words.subList(1, words.size()).toArray(byte[][]::new));
        }

        void send(List<byte[]> words) {
            buffer(words);
            flush();
        }
    }
}
