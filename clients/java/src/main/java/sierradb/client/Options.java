package sierradb.client;

import com.google.errorprone.annotations.CheckReturnValue;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.NoSuchAlgorithmException;
import java.security.cert.Certificate;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;

/** The settings of a client. What is set here overrides the addresses. */
@CheckReturnValue
public final class Options {
    private String user;
    private String password;
    private SSLContext tls;
    private String name = "";
    private Duration patience = Duration.ofSeconds(30);
    // A wrong address should not take the whole default patience to show.
    private Duration firstContact = Duration.ofSeconds(2);
    private int maxConnections = 64;
    private ErrorLog errorLog = ErrorLog.WITHOUT_TEXTS;
    private boolean appendToLeaders;
    private boolean routeReads = true;
    private LeaderTimes leaderTimes = LeaderTimes.DEFAULT;
    private boolean correlationTag;
    private Tracing tracing;

    private Options() {
    }

    /** Returns the default settings. */
    public static Options defaults() {
        return new Options();
    }

    /**
     * Logs in as a user. The password needs no percent-encoding. A password with an empty name, here or in the URL,
     * logs in as the user {@code default}.
     */
    public Options login(String userName, String userPassword) {
        Options o = copy();
        o.user = Objects.requireNonNull(userName, "user");
        o.password = Objects.requireNonNull(userPassword, "password");
        return o;
    }

    /** Uses TLS with a context of the program's own. The client still checks the host name of each node. */
    public Options tls(SSLContext context) {
        Options o = copy();
        o.tls = Objects.requireNonNull(context, "context");
        return o;
    }

    /**
     * Uses TLS, and trusts only the certificate authorities in a PEM file. Without this setting, {@code rediss://}
     * trusts those of the JVM.
     *
     * @throws IllegalArgumentException if the file can't be read or has no certificate
     */
    public Options tlsCa(Path pemFile) {
        try (InputStream in = Files.newInputStream(pemFile)) {
            KeyStore store = KeyStore.getInstance(KeyStore.getDefaultType());
            store.load(null, null);
            for (Certificate authority : CertificateFactory.getInstance("X.509").generateCertificates(in)) {
                store.setCertificateEntry("authority-" + store.size(), authority);
            }
            if (store.size() == 0) {
                throw new CertificateException("the file is empty");
            }
            TrustManagerFactory trust = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
            trust.init(store);
            SSLContext context = SSLContext.getInstance("TLS");
            context.init(null, trust.getTrustManagers(), null);
            return tls(context);
        } catch (IOException | GeneralSecurityException e) {
            throw new IllegalArgumentException(pemFile + ": expected a PEM file with a certificate: " + e, e);
        }
    }

    /** Sets the name that {@code CLIENT LIST} shows: printable ASCII without spaces. */
    public Options name(String clientName) {
        if (!clientName.matches("[!-~]*")) {
            throw new IllegalArgumentException("name \"" + clientName + "\": expected printable ASCII without spaces");
        }
        Options o = copy();
        o.name = clientName;
        return o;
    }

    /**
     * Sets how long a call keeps trying, also while the cluster is not up yet. The default is 30 seconds, but 2 seconds
     * until the client has reached a node. Each node gets at least one try of a second.
     *
     * <p>A call is retried after a lost connection, and after BUSY, UNAVAILABLE, NOTLEADER, TIMEOUT and DBOPFAILED. The
     * client gives a connection up if its node neither sends nor takes a byte for 15 seconds. With several addresses,
     * that time is 4 seconds.
     */
    public Options patience(Duration time) {
        if (time.isNegative()) {
            throw new IllegalArgumentException("patience is negative: " + time);
        }
        Options o = copy();
        o.patience = time;
        o.firstContact = time;
        return o;
    }

    /**
     * Sets how many connections the calls use at once; 64 by default. Further calls wait. Many concurrent reads share
     * a few connections, and so do many small appends. Followers, workers and {@link Pages} have their own connections,
     * which don't count.
     *
     * <p>A raw command goes alone. Additional connections are closed after 10 to 20 idle seconds.
     */
    public Options maxConnections(int count) {
        if (count < 1) {
            throw new IllegalArgumentException("maxConnections must be at least 1, got " + count);
        }
        Options o = copy();
        o.maxConnections = count;
        return o;
    }

    /** Has no effect with true, because every client is strict. False is refused: see {@link Strictness#LENIENT}. */
    public Options strict(boolean refuseMistakes) {
        if (!refuseMistakes) {
            throw new IllegalArgumentException("every client is strict: remove strict(false), and give "
                    + "Strictness.LENIENT or lenient() to each call that is meant as it is");
        }
        return this;
    }

    /**
     * Sets whether logs and spans get the texts of errors from handlers, deciders, codecs and their SQL; false by
     * default. Such a text may quote the data of an event, and no erasure reaches that copy. A group never stores it.
     */
    public Options logErrorTexts(boolean enabled) {
        Options o = copy();
        o.errorLog = new ErrorLog(enabled);
        return o;
    }

    /**
     * Sets whether each append goes to the node that leads its bucket, which spares a cluster the forwarding; false by
     * default. If a leader can't be reached, its appends take the usual way, as all other calls do. An append still
     * comes after all that this client has appended or read.
     *
     * <p>For that, the append carries a tick: see the command ETICK. If the client has read at its usual node, it must
     * first ask that node for the tick.
     *
     * <p>No tick travels with a message from another program, such as an HTTP request. So readers can get an append
     * before a cause of which the client has learned only that way.
     */
    public Options appendToLeaders(boolean enabled) {
        Options o = copy();
        o.appendToLeaders = enabled;
        return o;
    }

    /**
     * Sets whether the reads of a stream go to the leader of its bucket if the client's usual node has no replica of
     * it; true by default. That covers reads, versions, aggregates and decisions of one stream, and keeps every
     * guarantee of order.
     *
     * <p>If that leader is unreachable, or silent for half a second, the read goes to the usual node. The client looks
     * for the leader at the addresses in its URL. It also tries the addresses that the nodes report, if TLS verifies
     * them, or if it has reached its usual node at the reported address, so that no tunnel or proxy is in between. A
     * server gets the password only after it has shown the id of the expected node. If no address works, the usual node
     * serves all reads, and the client logs no warning.
     */
    public Options routeReads(boolean enabled) {
        Options o = copy();
        o.routeReads = enabled;
        return o;
    }

    /**
     * Sets whether the events of {@link Once} get the tag {@code $correlation:ID}, by which the console finds all
     * effects of a request; false by default.
     *
     * <p>That tag takes an entry in the index, and leaves room for 31 others. Readers get it, too, so let them test for
     * single tags, and not compare the whole list.
     */
    public Options correlationTag(boolean enabled) {
        Options o = copy();
        o.correlationTag = enabled;
        return o;
    }

    /** Runs each handler of a worker in a span, and writes the current span into the events of {@link Once}. */
    public Options tracing(Tracing hooks) {
        Options o = copy();
        o.tracing = Objects.requireNonNull(hooks, "hooks");
        return o;
    }

    Optional<Tracing> tracing() {
        return Optional.ofNullable(tracing);
    }

    boolean addsCorrelationTag() {
        return correlationTag;
    }

    boolean routesReads() {
        return routeReads;
    }

    Options leaderTimes(LeaderTimes times) {
        Options o = copy();
        o.leaderTimes = times;
        return o;
    }

    LeaderTimes leaderTimes() {
        return leaderTimes;
    }

    boolean appendsToLeaders() {
        return appendToLeaders;
    }

    ErrorLog errorLog() {
        return errorLog;
    }

    Address applyTo(Address a) {
        if (user == null && !a.user().isEmpty() && a.password().isEmpty()) {
            // The name is not quoted, because redis-cli takes it for the password.
            throw new IllegalArgumentException("the address of " + a + " has a name but no password: expected "
                    + "redis://:PASSWORD@host, or redis://USER:PASSWORD@host");
        }
        return new Address(a.host(), a.port(), user == null ? a.user() : user, user == null ? a.password() : password,
                a.tls() || tls != null);
    }

    SSLContext tls() throws NoSuchAlgorithmException {
        return tls == null ? SSLContext.getDefault() : tls;
    }

    String name() {
        return name;
    }

    Duration patience() {
        return patience;
    }

    Duration firstContact() {
        return firstContact;
    }

    int maxConnections() {
        return maxConnections;
    }

    private Options copy() {
        Options o = new Options();
        o.user = user;
        o.password = password;
        o.tls = tls;
        o.name = name;
        o.patience = patience;
        o.firstContact = firstContact;
        o.maxConnections = maxConnections;
        o.errorLog = errorLog;
        o.appendToLeaders = appendToLeaders;
        o.routeReads = routeReads;
        o.leaderTimes = leaderTimes;
        o.correlationTag = correlationTag;
        o.tracing = tracing;
        return o;
    }
}
