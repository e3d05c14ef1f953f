/** Keeps the reads and the changes of a partition key in the order of their calls, whichever links they take. */
import { canonical, isInBraces, keyOf, keyOfName, nameOfKey } from './selection.js';

export type Kind = 'read' | 'change';

/** What a call concerns: a partition key, or else the one that a stream id gives. */
export type Target = { stream?: string | undefined; partitionKey?: string | undefined };

/** Consecutive calls of one kind with one key. They run together, after `earlier`, if calls were before them. */
export type Turn = {
  readonly kind: Kind;
  readonly line: Line;
  readonly earlier: Promise<void> | undefined;
  readonly begin: () => void;
  calls: number;
};

type Line = { key: string; turns: Turn[] };

const nothing = (): void => {};

/**
 * A read waits until the earlier changes of its key have ended, with all their retries, and a change waits for the
 * earlier reads. Calls of one kind need not wait for each other, because they share a link.
 */
export class CallOrder {
  #lines = new Map<string, Line>();
  // To derive a UUID takes a hash. So the lines go by the names of their keys, until a call gives its key as a UUID.
  #usesUuids = false;

  enter(target: Target, kind: Kind): Turn {
    const key = this.#keyOf(target);
    let line = this.#lines.get(key);
    if (!line) {
      line = { key, turns: [] };
      this.#lines.set(key, line);
    }
    let turn = line.turns.at(-1);
    if (turn?.kind !== kind) {
      let begin = nothing;
      const earlier = turn && new Promise<void>((resolve) => (begin = resolve));
      turn = { kind, line, earlier, begin, calls: 0 };
      line.turns.push(turn);
    }
    turn.calls++;
    return turn;
  }

  /** A call may also leave while it waits. */
  leave(turn: Turn): void {
    turn.calls--;
    if (turn.calls > 0) return;
    const { key, turns } = turn.line;
    turns.splice(turns.indexOf(turn), 1);
    if (turns.length > 0) turns[0]!.begin();
    else this.#lines.delete(key);
    if (this.#lines.size === 0) this.#usesUuids = false;
  }

  #keyOf(target: Target): string {
    const { stream, partitionKey } = target;
    if (!this.#usesUuids) {
      if (!partitionKey) return nameOfKey(String(stream));
      if (isInBraces(partitionKey)) return nameOfKey(partitionKey.slice(1, -1));
      for (const line of this.#lines.values()) line.key = keyOfName(line.key);
      this.#lines = new Map([...this.#lines.values()].map((line) => [line.key, line]));
      this.#usesUuids = true;
    }
    return uuidOf(target);
  }
}

/** Whether all earlier calls of the other kind have ended. */
export const hasCome = (turn: Turn): boolean => turn.line.turns[0] === turn;

/** A key has several spellings. What is no key stays as it is, and the node judges it. */
export function uuidOf({ stream, partitionKey }: Target): string {
  try {
    return partitionKey ? canonical(partitionKey) : keyOf(String(stream));
  } catch {
    return String(partitionKey);
  }
}
