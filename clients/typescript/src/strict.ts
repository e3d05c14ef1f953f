import { ErrorReply } from 'redis';
import type { Link, Word } from './link.js';
import type { Mistakes } from './mistakes.js';
import { texts } from './options.js';
import { hasPrefixOf, itemsOf, matches, type Candidate, type Query } from './query.js';
import { canonical, hasHashTag, isInBraces, keyOf } from './selection.js';

const wordIndex = 3; // STRICT follows ETAPPEND WITHPOSITION UNLESS

const isVerdict = (e: unknown): e is ErrorReply => e instanceof ErrorReply && e.message.startsWith('INVALIDARG STRICT:');

/**
 * Names the demands of STRICT that an append seems to miss, or returns the empty string. It only tells which appends are
 * worth a wait for the check: the verdict depends on the number of partitions, and comes from the node.
 */
export function doubtAbout(key: string, query: Query, events: Candidate[]): string {
  if (!isInBraces(key)) return 'key';
  const prefixes = texts('prefixes', query.prefixes);
  const doubts: string[] = [];
  if (prefixes.length === 0 || prefixes.includes('')) doubts.push('no prefix');
  else if (prefixes.some((prefix) => !hasHashTag(prefix) || keyOf(prefix) !== canonical(key))) doubts.push('hash tag');
  const inside = events.filter((e) => hasPrefixOf(query, e.stream));
  const isNamed = inside.some((e) => itemsOf(query).some(({ names }) => names.length === 0 || names.includes(e.name)));
  if (inside.length === 0) doubts.push('streams');
  else if (!inside.some((e) => matches(query, e))) doubts.push(isNamed ? 'tags' : 'names');
  return doubts.join();
}

/** Asks the nodes to check the condition of one append, and repeats the append without the check where it must. */
export class StrictCheck {
  #verdict?: string;

  /** `doubt` returns the result of `doubtAbout` for the append. */
  constructor(readonly failsOnVerdict: boolean, readonly doubt: () => string) {}

  /** Whether a try may be refused and then repeated without STRICT, although the client is not strict. */
  mayRepeat(): boolean {
    return !this.failsOnVerdict && this.#verdict === undefined;
  }

  /**
   * Makes one try of the append, whose words do not include STRICT. It calls `onRepeat` when it has handed the append
   * without the word to the link.
   */
  async send(link: Link, words: Word[], overdue: Promise<never>, onRepeat?: () => void): Promise<unknown> {
    if (this.#verdict === undefined) {
      try {
        return await link.send([...words.slice(0, wordIndex), 'STRICT', ...words.slice(wordIndex)], overdue);
      } catch (e) {
        if (!isVerdict(e) || this.failsOnVerdict) throw e;
        this.#verdict = e.message.slice('INVALIDARG '.length);
      }
    }
    const reply = link.send(words, overdue);
    onRepeat?.();
    return reply;
  }

  /** Logs the verdict, if there is one. The caller has seen the append succeed. */
  warn(mistakes: Mistakes): void {
    if (this.#verdict === undefined) return;
    mistakes.warn(`${this.#verdict}. The events were appended. A client with { strict: true } refuses such appends, and ` +
      '{ strict: false } marks a call whose condition is intended');
  }
}
