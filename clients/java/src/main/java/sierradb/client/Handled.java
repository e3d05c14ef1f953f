package sierradb.client;

import java.util.Optional;

/**
 * The result of a call of {@link Once}.
 *
 * @param commit where the events were stored; nothing for a repeat, or if a decision has returned no events
 * @param repeated whether the call has found that an earlier transaction of its step stands. A repeat with exactly the
 *     same events gets the first commit instead, so false does not prove that this call was the first.
 */
public record Handled(Optional<Commit> commit, boolean repeated) {
    static final Handled REPEAT = new Handled(Optional.empty(), true);
}
