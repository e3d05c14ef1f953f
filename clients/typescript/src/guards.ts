/** Finds the events of a decision that no condition guards: two writers could decide on the same state, and both append them. */
import { refuse, type Strictness } from './mistakes.js';
import type { Prepared } from './prepare.js';

/** Refuses an event that neither `matches` the query nor is of a stream with an expected version. */
export function checkGuarded(events: Prepared[], matches: (e: Prepared) => boolean, call: Strictness): void {
  const guarded = new Set(events.filter((e) => 'expected' in e && e.expected !== 'any' && e.expected !== 'exists').map((e) => e.stream));
  const loose = events.find((e) => !guarded.has(e.stream) && !matches(e));
  if (!loose) return;
  const text = `a decision has an event that its condition does not guard; give "${loose.name}" of the stream "${loose.stream}" an expected ` +
    'version or, in decide, the names and tags of the query. If no rule depends on that event, pass { strict: false }';
  refuse(text, call);
}
