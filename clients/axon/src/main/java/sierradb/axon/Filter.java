package sierradb.axon;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.axonframework.messaging.core.QualifiedName;
import org.axonframework.messaging.eventstreaming.EventCriteria;
import org.axonframework.messaging.eventstreaming.EventCriterion;
import sierradb.client.Event;
import sierradb.client.Query;

/**
 * Axon's criteria as a query. Criteria that exceed the limits of a query are checked here instead, on all events of the
 * stream.
 */
final class Filter {
    private static final int ITEMS_MAX = 64;
    private static final int TERMS_MAX = 256;
    private static final int NAME_LIST_BYTES_MAX = 16 << 10;

    private final String stream;
    private final List<Query.Item> items;
    private final boolean exact;

    Filter(String stream, EventCriteria criteria) {
        this.stream = stream;
        // An alternative that matches every event vanishes when the criteria are flattened, so it is looked for first.
        boolean matchesAll = criteria.matches(new QualifiedName(UUID.randomUUID().toString()), Set.of());
        items = matchesAll ? List.of() : criteria.flatten().stream().map(Filter::item).toList();
        exact = items.size() <= ITEMS_MAX
                && items.stream().mapToInt(item -> item.names().size() + item.tags().size()).sum() <= TERMS_MAX
                && items.stream().allMatch(item -> nameListBytes(item) <= NAME_LIST_BYTES_MAX);
    }

    /** Returns a query that matches at least the events that the criteria match. */
    Query query() {
        return new Query(List.of(stream), exact ? items : List.of());
    }

    /** Returns all names and tags of the criteria. */
    Set<String> terms() {
        return items.stream().flatMap(item -> Stream.concat(item.names().stream(), item.tags().stream()))
                .collect(Collectors.toSet());
    }

    boolean matches(Event e) {
        return e.stream().equals(stream) && hasContent(e)
                && (items.isEmpty() || items.stream().anyMatch(item -> matches(item, e)));
    }

    /** Returns false for an erased event, and for the notice of the client's forget, which has no envelope. */
    static boolean hasContent(Event e) {
        boolean isNotice = e.name().equals(Event.FORGOTTEN) && e.payload().length == 0 && e.metadata().length == 0;
        return !e.isErased() && !isNotice;
    }

    /** Returns whether each event that matches has one of the tags of the criteria. */
    boolean needsTags() {
        return !items.isEmpty() && items.stream().noneMatch(item -> item.tags().isEmpty());
    }

    private static boolean matches(Query.Item item, Event e) {
        return (item.names().isEmpty() || item.names().contains(e.name())) && e.tags().containsAll(item.tags());
    }

    /** A comma separates the names of an item, and one within a name is doubled. */
    private static int nameListBytes(Query.Item item) {
        return item.names().stream().mapToInt(name -> name.replace(",", ",,").getBytes(UTF_8).length + 1).sum() - 1;
    }

    private static Query.Item item(EventCriterion criterion) {
        return new Query.Item(criterion.types().stream().map(QualifiedName::name).map(Terms::name).toList(),
                criterion.tags().stream().map(Terms::tag).toList());
    }
}
