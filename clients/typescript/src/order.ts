/** Keeps the commands about one partition key in the order of their calls, although an append may be sent twice. */
import { Lost, type Link, type Word } from './link.js';
import { canonical, keyOf } from './selection.js';
import type { StrictCheck } from './strict.js';

const streamCommands: Word[] = ['EAPPEND', 'ESCAN', 'EREAD', 'ESVER', 'ETRIM'];
const partitionCommands: Word[] = ['EPREAD', 'EPSEQ'];

/**
 * A client that is not strict repeats a conditional append without STRICT if the node refuses it. Until that is decided,
 * later commands with the same key wait, so that none overtakes the repeat.
 */
export class Order {
  readonly #waiting = new Map<string, (() => void)[]>(); // by the key of an append that may be repeated
  readonly #settled = new Set(['']); // the doubts of the checked appends that have succeeded

  /** Makes one try of a command. `key` returns its partition key, and is called only if the key matters. */
  send(link: Link, words: Word[], overdue: Promise<never>, key: () => string, check: StrictCheck | undefined): Promise<unknown> {
    const send = () => (check ? check.send(link, words, overdue) : link.send(words, overdue));
    const mayRepeat = check?.mayRepeat();
    if (!mayRepeat && this.#waiting.size === 0) return send();
    const name = normalized(key());
    const queue = this.#waiting.get(name);
    if (queue) return enqueue(queue, overdue, () => this.send(link, words, overdue, key, this.#afterWaiting(check)));
    if (!check || !mayRepeat) return send();
    return this.#holdOthers(name, async (release) => {
      const doubt = check.doubt();
      const reply = await check.send(link, words, overdue, release);
      this.#settled.add(doubt);
      return reply;
    });
  }

  /**
   * An append that has waited keeps its check only if that may give a new warning. Otherwise each append of a burst would
   * wait for the commit of the one before.
   */
  #afterWaiting(check: StrictCheck | undefined): StrictCheck | undefined {
    return check?.mayRepeat() && this.#settled.has(check.doubt()) ? undefined : check;
  }

  /** Lets the commands with a key wait until `send` calls its argument, or has ended. */
  async #holdOthers(key: string, send: (release: () => void) => Promise<unknown>): Promise<unknown> {
    const queue: (() => void)[] = [];
    this.#waiting.set(key, queue);
    const release = () => {
      if (this.#waiting.get(key) === queue) this.#waiting.delete(key);
      for (const next of queue.splice(0)) next();
    };
    try {
      return await send(release);
    } finally {
      release();
    }
  }
}

/** What is still in the queue when `overdue` fails is never sent. */
function enqueue(queue: (() => void)[], overdue: Promise<never>, send: () => Promise<unknown>): Promise<unknown> {
  return new Promise((resolve, reject) => {
    let abandoned = false;
    queue.push(() => {
      if (!abandoned) resolve(send());
    });
    overdue.catch((e: unknown) => {
      abandoned = true;
      reject(new Lost(false, e));
    });
  });
}

/** The partition key of a command about one stream or one key, and otherwise the empty string. */
export function keyIn(words: Word[]): string {
  const [command = '', subject] = words;
  if (partitionCommands.includes(command)) return String(subject);
  if (!streamCommands.includes(command)) return '';
  return words.at(-2) === 'PARTITION_KEY' ? String(words.at(-1)) : keyOf(String(subject));
}

/** A key has several spellings. What is no key stays as it is, and the node judges it. */
export function normalized(key: string): string {
  try {
    return canonical(key);
  } catch {
    return key;
  }
}
