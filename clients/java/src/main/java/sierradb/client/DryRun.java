package sierradb.client;

import java.util.List;

/**
 * What a retention policy would delete now.
 *
 * @param streams the number of streams that would lose events
 * @param events the number of those events
 * @param examples the ids of up to ten of those streams
 * @param overrules the prefixes and stream ids of the narrower policies that it would overrule
 * @param complete false if the server has stopped counting after 5 seconds, so that the numbers are too low
 */
public record DryRun(long streams, long events, List<String> examples, List<String> overrules, boolean complete) {
    static DryRun of(Reply r) {
        return new DryRun(r.get("streams").number(), r.get("events").number(), r.get("examples").list(Reply::text),
                r.get("overrules").list(Reply::text), r.get("complete").isTrue());
    }
}
