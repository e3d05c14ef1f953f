/** The link on which some requests go one after the other, and the links that replace it. */
import { ErrorReply } from 'redis';
import { isFull } from './errors.js';
import type { Limit } from './limit.js';
import { Lost, type Command, type Link } from './link.js';
import type { Nodes } from './nodes.js';

export const elsewhere = ['UNAVAILABLE', 'LOADING', 'TIMEOUT', 'DENIED']; // perhaps not at another node

/** The command needs a store format or a release that some node lacks. No other node would serve it either. */
export const needsUpgrade = (e: unknown): boolean =>
  e instanceof ErrorReply && /^UNAVAILABLE .*\bneeds? (format|version) \d/.test(e.message);

export const codeOf = (e: unknown): string => (e instanceof ErrorReply ? e.message.split(' ', 1)[0]! : '');

export class Lane {
  readonly #nodes: Nodes;
  readonly #name: string | undefined;
  readonly #appends = new Map<Promise<unknown>, Link>(); // tries that are under way
  readonly #leasing = new Map<Link, number>(); // the reads of a worker whose leases would end with each link
  #link: Link | undefined;
  #turn = 0; // of the nodes, when the link was made
  #failed: Link | undefined; // the last one on which a try has made the client leave its node
  #sending = 0; // tries that are under way

  /** `name` replaces that of the client. */
  constructor(nodes: Nodes, name: string | undefined) {
    this.#nodes = nodes;
    this.#name = name;
  }

  /** The turn of the node to which the present link leads. */
  get turn(): number {
    return this.#turn;
  }

  /** A number that grows for as long as bytes move on the present link. */
  get progress(): number {
    return this.#link?.traffic.progress ?? 0;
  }

  /** Whether the lane has a link to the client's node that is open, or being opened. */
  get isUsable(): boolean {
    const link = this.#link;
    return link !== undefined && !link.dead && link !== this.#failed && this.#turn === this.#nodes.turn;
  }

  /** Whether appends are under way on a link that has been replaced. */
  get hasEarlierAppends(): boolean {
    return [...this.#appends.values()].some((link) => link !== this.#link);
  }

  /** The link for the next try. A new one gives its node up after `silence` milliseconds. */
  link(silence: number): Link {
    return !this.#link || this.#isSpent(this.#link, silence) ? this.#replaceLink(silence) : this.#link;
  }

  /** Sends a command on a link of this lane. Pass the result to `ended` once it has settled. */
  send(link: Link, command: Command, limit: Limit, isAppend: boolean): Promise<unknown> {
    const reply = link.send(command, limit);
    this.#sending++;
    if (isAppend) this.#appends.set(reply, link);
    return reply;
  }

  ended(reply: Promise<unknown>): void {
    this.#sending--;
    this.#appends.delete(reply);
  }

  /** Leaves the link of a failed try, and the node of its `turn`, if another one may do better. */
  noteError(e: unknown, link: Link, turn: number): void {
    if (isFull(e)) {
      link.noteFailure();
      if (this.#nodes.choices > 1) this.#nodes.leave(turn, false);
      return;
    }
    if (needsUpgrade(e)) return;
    // If the only address takes no new connection, the present ones are the best there are.
    const leaves = e instanceof Lost ? e.sent || this.#nodes.count > 1 : elsewhere.includes(codeOf(e));
    if (link.dead || leaves) link.noteFailure();
    if (leaves) this.#nodes.leave(turn, e instanceof Lost && e.sent);
    if (leaves && link === this.#link) this.#failed = link;
  }

  /** Keeps a link open until `endLeases`, even if it is replaced. */
  beginLeases(link: Link): void {
    this.#leasing.set(link, (this.#leasing.get(link) ?? 0) + 1);
  }

  endLeases(link: Link): void {
    const reads = this.#leasing.get(link)! - 1;
    if (reads > 0) this.#leasing.set(link, reads);
    else this.#leasing.delete(link);
    if (reads === 0 && link !== this.#link) link.retire();
  }

  close(): void {
    this.#link?.close();
    this.#leasing.forEach((_, link) => link.close());
    this.#appends.forEach((link) => link.close());
  }

  /** Whether the next try needs another link. Calls keep their order only on one link, so a busy one may stay. */
  #isSpent(link: Link, silence: number): boolean {
    const isLeft = this.#turn !== this.#nodes.turn;
    if (link.dead || link === this.#failed || (isLeft && this.#nodes.count > 1)) return true;
    // A link that was made during an outage waits longer, and would notice the next outage too late.
    return this.#sending === 0 && (isLeft || link.silence > silence);
  }

  #replaceLink(silence: number): Link {
    const old = this.#link;
    // A single address may lead to the same node again, where a call could overtake the appends on the old link.
    const appends: Promise<unknown>[] = this.#nodes.count === 1 ? [...this.#appends.keys()] : [];
    const earlier = Promise.allSettled(appends);
    if (old && !this.#leasing.has(old)) void earlier.then(() => old.retire());
    this.#turn = this.#nodes.turn;
    this.#link = this.#nodes.connect(silence, this.#name);
    this.#link.sendAfter(earlier);
    return this.#link;
  }
}
