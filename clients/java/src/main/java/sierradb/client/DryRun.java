package sierradb.client;

import java.util.List;

/**
 * What a retention policy would delete now.
 *
 * @param streams the number of streams that would lose events
 * @param events the number of those events
 * @param matched the number of streams that the policy applies to, also those that lose nothing now
 * @param examples the ids of up to ten of the matched streams, first those that would lose events
 * @param overrules the prefixes and stream ids of the narrower policies that it would overrule
 * @param overruledBy the prefixes of the wider policies that keep less, and so delete more than is counted
 * @param complete false if the server has stopped after 5 seconds or has met corruption, so the numbers are too low
 */
public record DryRun(long streams, long events, long matched, List<String> examples, List<String> overrules,
        List<String> overruledBy, boolean complete) {
    static DryRun of(Reply r) {
        return new DryRun(r.get("streams").number(), r.get("events").number(), r.get("matched").number(),
                r.get("examples").list(Reply::text), r.get("overrules").list(Reply::text),
                r.get("overruled_by").list(Reply::text), r.get("complete").isTrue());
    }
}
