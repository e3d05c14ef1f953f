package sierradb.client;

/**
 * What a move of a consumer group would do now.
 *
 * @param repeated the number of jobs that would come again
 * @param skipped the number of unfinished jobs that would be given up
 * @param parked the number of parked events
 * @param more whether a bucket has stopped counting, so that the numbers are too low
 */
public record MoveEffect(long repeated, long skipped, long parked, boolean more) {
    static MoveEffect of(Reply r) {
        return new MoveEffect(r.get("repeated").number(), r.get("skipped").number(), r.get("parked").number(),
                r.get("more").isTrue());
    }
}
