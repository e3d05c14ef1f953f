package sierradb.client;

/**
 * Describes a call for its span.
 *
 * @param operation {@code append}, {@code load} or {@code decide}
 * @param target the stream, that of the first event, or the key of a decision by a query
 * @param host that of the client's first address
 * @param port that of the same address
 */
public record TracedCall(String operation, String target, String host, int port) {
}
