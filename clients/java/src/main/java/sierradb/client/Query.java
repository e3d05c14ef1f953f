package sierradb.client;

import com.google.errorprone.annotations.CheckReturnValue;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.function.UnaryOperator;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Selects events by stream prefix, name and tags. An event matches if its stream id begins with one of the prefixes and
 * it matches one of the items. An empty list excludes nothing.
 *
 * <pre>{@code
 * Query.all().prefixes("{school}").tags("course:1").or().names("Joined").tags("student:7")
 * }</pre>
 *
 * @param prefixes the prefixes of stream ids; {@code *} is not a wildcard, and is refused at the end of a prefix
 * @param items the alternatives
 */
@CheckReturnValue
public record Query(List<String> prefixes, List<Item> items) {
    private static final Query ALL = new Query(List.of(), List.of());
    private static final Item BLANK = new Item(List.of(), List.of());
    private static final Pattern HASH_TAG = Pattern.compile("^([^{]*)\\{[^}]+}");

    /**
     * Matches the events that have one of the names and all of the tags. One of the two lists may be empty.
     *
     * @param names event names
     * @param tags tags
     */
    public record Item(List<String> names, List<String> tags) {
        /** Copies the lists. */
        public Item {
            names = List.copyOf(names);
            tags = List.copyOf(tags);
        }
    }

    /** Copies the lists, and checks the prefixes. */
    public Query {
        prefixes = List.copyOf(prefixes);
        prefixes.forEach(Query::checkPrefix);
        items = List.copyOf(items);
    }

    /** Returns the query that matches every event, for the other methods to narrow. */
    public static Query all() {
        return ALL;
    }

    /** Adds prefixes. They apply to all items. */
    public Query prefixes(String first, String... more) {
        return new Query(concat(concat(prefixes, first), more), items);
    }

    /** Adds names to the last item. */
    public Query names(String first, String... more) {
        return withLast(last -> new Item(concat(concat(last.names, first), more), last.tags));
    }

    /** Adds one or more names to the last item, such as those of a {@link JobHandler}. */
    public Query names(Collection<String> all) {
        return withLast(last -> new Item(withNames(last.names, all), last.tags));
    }

    static List<String> withNames(List<String> names, Collection<String> added) {
        if (added.isEmpty()) {
            throw new IllegalArgumentException("a filter without names would select all events: give it at least one");
        }
        return concat(names, added.toArray(String[]::new));
    }

    /** Adds tags to the last item. */
    public Query tags(String first, String... more) {
        return withLast(last -> new Item(last.names, concat(concat(last.tags, first), more)));
    }

    /** Begins another item, which needs names or tags. */
    public Query or() {
        return new Query(prefixes, Stream.concat(items.stream(), Stream.of(BLANK)).toList());
    }

    private Query withLast(UnaryOperator<Item> change) {
        List<Item> changed = new ArrayList<>(items);
        changed.add(change.apply(changed.isEmpty() ? BLANK : changed.remove(changed.size() - 1)));
        return new Query(prefixes, changed);
    }

    List<String> words() {
        List<String> words = new ArrayList<>();
        prefixes.forEach(prefix -> Collections.addAll(words, "PREFIX", prefix));
        for (int i = 0; i < items.size(); i++) {
            Item item = items.get(i);
            if (item.equals(BLANK)) {
                throw new SierraException(SierraException.SYNTAX, "query item " + i + " has neither names nor tags");
            }
            if (i > 0) {
                words.add("OR");
            }
            if (!item.names.isEmpty()) {
                Collections.addAll(words, "EVENTS", nameList(item.names));
            }
            item.tags.forEach(tag -> Collections.addAll(words, "TAG", tag));
        }
        return words;
    }

    boolean hasPrefixOf(String stream) {
        return prefixes.isEmpty() || prefixes.stream().anyMatch(stream::startsWith);
    }

    /** Returns whether the query would find an event in its partition. */
    boolean matches(NewEvent e) {
        return matches(e.stream(), e.name(), e.tags());
    }

    boolean matches(String stream, String name, List<String> tags) {
        return hasPrefixOf(stream) && (items.isEmpty() || items.stream().anyMatch(item ->
                (item.names.isEmpty() || item.names.contains(name)) && tags.containsAll(item.tags)));
    }

    /** Returns the names that the query selects, or nothing if it may select any. */
    Optional<List<String>> selectedNames() {
        return items.isEmpty() || items.stream().anyMatch(item -> item.names.isEmpty()) ? Optional.empty()
                : Optional.of(items.stream().flatMap(item -> item.names.stream()).distinct().toList());
    }

    void checkMissing(Mistakes mistakes, Strictness strictness) {
        items.forEach(item -> item.tags.forEach(tag -> mistakes.checkMissing(tag, strictness)));
    }

    /** Returns why the query probably has other prefixes, names or tags than the program means. */
    Optional<String> mistake() {
        return mistakeInItems().or(() -> mistakeInPrefixes(prefixes));
    }

    Optional<String> mistakeInItems() {
        return items.stream().flatMap(item -> mistakeIn(item.names).or(() -> mistakeInTags(item.tags)).stream())
                .findFirst();
    }

    /** Returns why a prefix can't match the streams that the program means by some partitions. */
    Optional<String> mistakeFor(List<Partition> partitions) {
        return prefixes.stream()
                .filter(prefix -> !partitions.isEmpty() && HASH_TAG.matcher(prefix).find())
                .filter(prefix -> partitions.stream().noneMatch(partition -> partition.mayHold(prefix)))
                .findFirst()
                .map(prefix -> "a prefix has another key in braces than the call, and only one partition is "
                        + "read; correct the key or the prefix \"" + prefix + "\"");
    }

    /** A comma in a key in braces is not meant to separate prefixes. */
    static Optional<String> mistakeInPrefixes(List<String> prefixes) {
        if (prefixes.size() != 1 || !HASH_TAG.matcher(prefixes.get(0)).replaceFirst("$1").contains(",")) {
            return Optional.empty();
        }
        return Optional.of("a comma does not separate prefixes; \"" + prefixes.get(0)
                + "\" is one prefix: give each prefix by itself");
    }

    static Optional<String> mistakeInTags(List<String> tags) {
        // The tag is not quoted, because it may be personal data, and a group stores this text as a reason.
        return tags.stream().filter(tag -> !tag.equals(tag.strip())).findFirst()
                .map(tag -> "a tag begins or ends with white space, which makes it another tag; strip the tag");
    }

    static Optional<String> mistakeIn(List<String> names) {
        if (names.size() == 1 && names.get(0).contains(",")) {
            return Optional.of("a comma does not separate event names; \"" + names.get(0)
                    + "\" is one name: give each name by itself");
        }
        return names.stream().filter(name -> name.endsWith("*")).findFirst().map(name ->
                "a * at the end of an event name is no wildcard; in place of \"" + name + "\", list the names");
    }

    /** A node accepts such a prefix in a read, which then finds nothing and looks healthy. */
    static void checkPrefix(String prefix) {
        if (prefix.endsWith("*")) {
            throw SierraException.invalid("a * is no wildcard in the prefix \"" + prefix + "\": leave it out");
        }
    }

    static String nameList(List<String> names) {
        if (names.stream().anyMatch(name -> name.isEmpty() || name.startsWith(","))) {
            throw SierraException.invalid("a name in a filter must not be empty or begin with a comma: got " + names);
        }
        return names.stream().map(name -> name.replace(",", ",,")).collect(Collectors.joining(","));
    }

    static List<String> concat(List<String> list, String... more) {
        Stream<String> added = Stream.of(more).map(s -> Objects.requireNonNull(s, "a tag, name or prefix is null"));
        return Stream.concat(list.stream(), added).toList();
    }
}
