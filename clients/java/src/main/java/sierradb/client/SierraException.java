package sierradb.client;

/** A call has failed. If it was an append, nothing was stored, unless this is an {@link UnknownOutcomeException}. */
public class SierraException extends RuntimeException {
    /** The code for a node that could not be reached, or did not answer. */
    public static final String CONNECTION = "CONNECTION";
    /** The code for a client that trusts the certificate of no node. */
    public static final String CERTIFICATE = "CERTIFICATE";
    /** The code for a call on something that was closed. */
    public static final String CLOSED = "CLOSED";
    /**
     * The code for a thread that was interrupted while it waited. Its interrupt status stays set. If an append was sent
     * already, this error is the cause of an {@link UnknownOutcomeException}.
     */
    public static final String INTERRUPTED = "INTERRUPTED";
    /** The code for a reply that does not have the documented form. */
    public static final String PROTOCOL = "PROTOCOL";
    /** The code of an {@link UnknownOutcomeException}. */
    public static final String UNKNOWN = "UNKNOWN";
    /** The code of an {@link IncompleteHistoryException}. */
    public static final String INCOMPLETE = "INCOMPLETE";
    /** The code of an {@link UnreadableException}. */
    public static final String UNREADABLE = "UNREADABLE";

    // The codes of the server, in the order of docs/reference/commands.md.

    /** The arguments don't match the usage of the command. */
    public static final String SYNTAX = "SYNTAX";
    /** An argument has an invalid value. */
    public static final String INVALIDARG = "INVALIDARG";
    /** A stream is not at the expected version: see {@link WrongVersionException}. */
    public static final String WRONGVER = "WRONGVER";
    /** The stream has events only under an explicit partition key. */
    public static final String WRONGKEY = "WRONGKEY";
    /** The position belongs to another store, or to a history that a restore has undone. */
    public static final String WRONGPOS = "WRONGPOS";
    /** The event id is stored already, with other content or in another transaction. */
    public static final String IDCONFLICT = "IDCONFLICT";
    /** An event matches the condition of the append: see {@link MatchedException}. */
    public static final String MATCHED = "MATCHED";
    /** The transaction is too large, or its condition needs too long a search. */
    public static final String TOOLARGE = "TOOLARGE";
    /** A routed read has found an event that the usual node may not know. The client repeats the read there. */
    public static final String TOONEW = "TOONEW";
    /** The node is overloaded, or a limit is reached. */
    public static final String BUSY = "BUSY";
    /** The disk is full. */
    public static final String DISKFULL = "DISKFULL";
    /** The bucket or partition accepts no appends, after a failed write or because of corrupt events. */
    public static final String READONLY = "READONLY";
    /** The leader of the bucket is another node, or not known yet. */
    public static final String NOTLEADER = "NOTLEADER";
    /** A bucket is not available on the node, or the node is shutting down. */
    public static final String UNAVAILABLE = "UNAVAILABLE";
    /** The node is opening its database. */
    public static final String LOADING = "LOADING";
    /** The command did not complete in time. */
    public static final String TIMEOUT = "TIMEOUT";
    /** Stored data is corrupt or unreadable. */
    public static final String READERR = "READERR";
    /** The store has failed in a way that has no specific code. */
    public static final String DBOPFAILED = "DBOPFAILED";
    /** What the call names does not exist. */
    public static final String NOTFOUND = "NOTFOUND";
    /** The node does not support the protocol version. */
    public static final String NOPROTO = "NOPROTO";
    /** There is no such user, or the password is wrong. */
    public static final String WRONGPASS = "WRONGPASS";
    /** The node requires a login. */
    public static final String NOAUTH = "NOAUTH";
    /** The user lacks a right. */
    public static final String NOPERM = "NOPERM";
    /** The node refuses this client until TLS is used or users are configured. */
    public static final String DENIED = "DENIED";
    /** EXEC has followed MULTI, which the server does not support. */
    public static final String EXECABORT = "EXECABORT";
    /** The command is unknown, or not possible on this connection. */
    public static final String ERR = "ERR";

    private static final long serialVersionUID = 1;

    private final String code;

    SierraException(String code, String text, Throwable cause) {
        super(code + " " + text, cause);
        this.code = code;
    }

    SierraException(String code, String text) {
        this(code, text, null);
    }

    /** Returns one of the constants of this class, such as {@link #NOPERM}. A newer server may have further codes. */
    public String code() {
        return code;
    }

    String text() {
        return getMessage().substring(code.length() + 1);
    }

    boolean is(String wanted) {
        return code.equals(wanted);
    }

    /** Returns whether a node has refused a connection because of its own limit, or that of the user. */
    boolean isFull() {
        return text().startsWith("max number of clients reached");
    }

    static SierraException fromReply(String line) {
        String[] parts = line.split(" ", 2);
        String text = parts.length == 2 ? parts[1] : "";
        return switch (parts[0]) {
            case WRONGVER -> new WrongVersionException(text);
            case MATCHED -> new MatchedException(text);
            default -> new SierraException(parts[0], text);
        };
    }

    static SierraException invalid(String text) {
        return new SierraException(INVALIDARG, text);
    }

    static SierraException closed() {
        return new SierraException(CLOSED, "the client was closed");
    }

    static SierraException interrupted(Throwable cause) {
        Thread.currentThread().interrupt();
        return new SierraException(INTERRUPTED, "the thread was interrupted", cause);
    }
}
