/** Finds the events of a decision that no condition guards: two writers could decide on the same state, and both append them. */
import type { New } from './event.js';
import type { Mistakes, Strictness } from './mistakes.js';

/**
 * Reports an event that neither `matches` the query nor is of a stream with an expected version. The call `refuses` it under
 * `once` or with an aggregate.
 */
export function checkGuarded(mistakes: Mistakes, events: New[], matches: (e: New) => boolean, refuses: boolean, call: Strictness): void {
  const guarded = new Set(events.filter((e) => 'expected' in e && e.expected !== 'any' && e.expected !== 'exists').map((e) => e.stream));
  const loose = events.find((e) => !guarded.has(e.stream) && !matches(e));
  if (!loose) return;
  const text = `a decision has an event that its condition does not guard; give "${loose.name}" of the stream "${loose.stream}" an expected ` +
    'version or, in decide, the names and tags of the query. If no rule depends on that event, pass { strict: false }';
  mistakes.doubt(text, call, refuses);
}
