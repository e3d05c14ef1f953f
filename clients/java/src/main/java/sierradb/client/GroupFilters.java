package sierradb.client;

import java.util.Iterator;
import java.util.List;
import java.util.regex.Pattern;

/** Reads the filter of a consumer group from a reply, and checks a change of it. */
final class GroupFilters {
    private static final Pattern NAME_IN_LIST = Pattern.compile("(?:,,|[^,])++");

    private GroupFilters() {
    }

    static Query of(Reply group) {
        return group.get("filter").optional(words -> queryOf(words.list(Reply::text))).orElseGet(() -> {
            GroupSettings simple = GroupSettings.of(group);
            return new Query(simple.prefix().isEmpty() ? List.of() : List.of(simple.prefix()),
                    simple.names().isEmpty() ? List.of() : List.of(new Query.Item(simple.names(), List.of())));
        });
    }

    /** The reverse of {@link Query#words}. */
    private static Query queryOf(List<String> words) {
        Query query = Query.all();
        for (Iterator<String> rest = words.iterator(); rest.hasNext();) {
            query = switch (rest.next()) {
                case "OR" -> query.or();
                case "PREFIX" -> query.prefixes(rest.next());
                case "TAG" -> query.tags(rest.next());
                default -> {
                    List<String> names = NAME_IN_LIST.matcher(rest.next()).results()
                            .map(name -> name.group().replace(",,", ",")).toList();
                    yield query.names(names.get(0), names.stream().skip(1).toArray(String[]::new));
                }
            };
        }
        return query;
    }

    /** Refuses to drop names or prefixes, because a group does not go back for the events that it skips. */
    static void checkChange(String group, Query old, Query wanted) {
        refuse(group, "names", wanted.selectedNames().map(names -> namesBeyond(old, names)).orElse(""));
        refuse(group, "prefixes", streamsBeyond(old, wanted));
    }

    private static void refuse(String group, String kind, String dropped) {
        if (!dropped.isEmpty()) {
            Mistakes.refuse("updateFilter would drop " + kind + " from a filter; the group \"" + group + "\" would "
                    + "skip " + dropped + ". Repeat the " + kind + " that should stay, or pass Strictness.LENIENT");
        }
    }

    private static String namesBeyond(Query old, List<String> wanted) {
        return old.selectedNames()
                .map(names -> String.join(", ", names.stream().filter(name -> !wanted.contains(name)).toList()))
                .orElse("all names but " + String.join(", ", wanted));
    }

    private static String streamsBeyond(Query old, Query wanted) {
        if (old.prefixes().isEmpty()) {
            return wanted.hasPrefixOf("") ? "" : "all streams but those of " + String.join(", ", wanted.prefixes());
        }
        List<String> dropped = old.prefixes().stream().filter(prefix -> !wanted.hasPrefixOf(prefix)).toList();
        return dropped.isEmpty() ? "" : "streams of " + String.join(", ", dropped);
    }
}
