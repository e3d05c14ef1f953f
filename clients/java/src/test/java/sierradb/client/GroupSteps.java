package sierradb.client;

import java.time.Duration;
import java.time.Instant;

/** Executes the steps of cases.json that change the settings of a group. */
final class GroupSteps {
    private GroupSteps() {
    }

    static void updateGroup(Group group, Fields s) {
        if (s.has("tries")) {
            group.update(Duration.ofHours(1), (int) s.number("tries"));
        }
        if (s.has("on_park")) {
            group.update(Arguments.onPark(s));
        }
        if (s.has("after_ms")) {
            group.updateDelay(Duration.ofMillis(s.number("after_ms")));
        }
    }

    static void pause(Group group, Fields s) {
        if (s.has("until")) {
            group.pause(Instant.ofEpochMilli(s.number("until")));
        } else if (s.has("for_ms")) {
            group.pause(Duration.ofMillis(s.number("for_ms")));
        } else {
            group.pause();
        }
    }

    static void updateFilter(Group group, Fields s) {
        if (s.has("strict")) {
            group.updateFilter(Arguments.query(s), Arguments.strictness(s));
        } else {
            group.updateFilter(Arguments.query(s));
        }
    }
}
