package sierradb.client;

/**
 * An event that a consumer group has given up. A text is empty if the server has none.
 *
 * @param event the event
 * @param receipt names it for {@link Group#replay} and {@link Group#discard}
 * @param tries how often it was delivered
 * @param cause failed, timeout or disconnected
 * @param reason the type and the place of its handler's exception, or the text of a {@link ParkException}
 */
public record ParkedEvent(Event event, String receipt, int tries, String cause, String reason) {
    static ParkedEvent of(Reply e) {
        return new ParkedEvent(Events.plain(e), e.get("receipt").textOrEmpty(), e.get("tries").integer(),
                e.get("cause").textOrEmpty(), e.get("reason").textOrEmpty());
    }
}
