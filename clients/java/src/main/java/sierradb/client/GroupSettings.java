package sierradb.client;

import com.google.errorprone.annotations.CheckReturnValue;
import java.time.Duration;
import java.util.Collection;
import java.util.List;

/**
 * The settings of a consumer group. Of a group with tags, several items or several prefixes, they show only the first
 * prefix and the names of the first item: {@link Group#query} returns its whole filter. {@link Group#after} returns
 * its delay.
 *
 * @param prefix the group gets only streams whose ids begin with this
 * @param names the group gets only events with one of these names; an empty list excludes none
 * @param timeout how long a lease lasts unless its worker renews it
 * @param tries the number of deliveries after which an event is parked
 */
@CheckReturnValue
public record GroupSettings(String prefix, List<String> names, Duration timeout, int tries) {
    /** Copies the list. */
    public GroupSettings {
        names = List.copyOf(names);
    }

    /** Returns the settings for all events, with leases of 30 seconds and 5 tries. */
    public static GroupSettings defaults() {
        return new GroupSettings("", List.of(), Duration.ofSeconds(30), 5);
    }

    /** Sets the prefix. The settings have only one, so a call that replaces another is refused. */
    public GroupSettings prefix(String streamPrefix) {
        if (!prefix.isEmpty() && !streamPrefix.isEmpty() && !prefix.equals(streamPrefix)) {
            Mistakes.refuse("a second call of GroupSettings.prefix replaces the first; create a group for each "
                    + "prefix. If the replacement is meant, call prefix(\"\") in between");
        }
        return new GroupSettings(streamPrefix, names, timeout, tries);
    }

    /** Adds names. */
    public GroupSettings names(String first, String... more) {
        return new GroupSettings(prefix, Query.concat(Query.concat(names, first), more), timeout, tries);
    }

    /** Adds one or more names, such as those of a {@link JobHandler}. */
    public GroupSettings names(Collection<String> all) {
        return new GroupSettings(prefix, Query.withNames(names, all), timeout, tries);
    }

    /** Sets the timeout. Workers renew their leases, so it need not cover the running time of a handler. */
    public GroupSettings timeout(Duration leaseTime) {
        return new GroupSettings(prefix, names, leaseTime, tries);
    }

    /** Sets the number of tries, 1 to 1,000. */
    public GroupSettings tries(int count) {
        return new GroupSettings(prefix, names, timeout, count);
    }

    static GroupSettings of(Reply g) {
        return new GroupSettings(g.get("prefix").text(),
                g.get("events").optional(n -> n.list(Reply::text)).orElse(List.of()),
                g.get("timeout_ms").millis(), g.get("tries").integer());
    }
}
