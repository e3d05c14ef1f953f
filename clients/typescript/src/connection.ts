import { setMaxListeners } from 'node:events';
import { ErrorReply } from 'redis';
import {
  CertificateRefused, Matched, SierraError, Unknown, WrongVersion, alsoUnknown, asOwn, isFull,
} from './errors.js';
import type { Sent } from './event.js';
import { Limit } from './limit.js';
import { Lost, type Link, type Word } from './link.js';
import type { Mistakes } from './mistakes.js';
import { shortest, type Nodes } from './nodes.js';
import { checkWords } from './options.js';
import { RetryOrder, type Place } from './retry-order.js';
import { keyOf as defaultKeyOf } from './selection.js';
import { clearInterval, setInterval, sleep } from './timers.js';

const passing = ['BUSY', 'UNAVAILABLE', 'LOADING', 'NOTLEADER', 'TIMEOUT', 'DBOPFAILED']; // worth another try
const elsewhere = ['UNAVAILABLE', 'LOADING', 'TIMEOUT', 'DENIED']; // perhaps not at another node
const refused = ['DENIED', 'CERTIFICATE']; // final once each node has had its turn
const untrusted = /CERT|CRL|LEAF_SIGNATURE|INVALID_CA|INVALID_PURPOSE|PATH_LENGTH/; // codes of Node.js, which has no type for them
const unsure = ['TIMEOUT', 'DBOPFAILED']; // it may have been done, or may still be
const sure = ['INVALIDARG', 'TOOLARGE', 'IDCONFLICT', 'MATCHED']; // true of the tries before, too
// The command needs a store format or a release that some node lacks. No other node would serve it either.
const needsUpgrade = /^UNAVAILABLE .*\bneeds? (format|version) \d/;
const needsOperator = /^UNAVAILABLE .*\bneeds format \d+: send ECLUSTER UPGRADE/; // no retry can end it
const errors: Record<string, typeof SierraError> = { WRONGVER: WrongVersion, MATCHED: Matched };
const firstContact = 2000; // milliseconds after which a wrong address shows
const stopSeconds = 5; // for which a worker that was told to stop waits for a reply

type Request = {
  words: Word[];
  events: Sent[];
  once?: boolean; // a command that may have been carried out is not sent again
  isRaw?: boolean;
  spare?: Connection | undefined; // takes the command if the node has no room for a link of this connection
  key?: string; // of a transaction
  awaitsNode?: boolean; // the patience applies even if no node has ever answered
  stop?: AbortSignal | undefined; // after it, a failed try is not repeated
  patience?: number | undefined; // replaces that of the connection
  leasing?: { link?: Link }; // gets the link that has answered, which stays open until `#endLeases`
  effect?: string | undefined; // what the error says if the command may have been carried out
  awaitsUpgrade?: boolean; // a node has answered with `needsUpgrade`
};

/** Asks one node after the other, until there is an answer. */
export class Connection {
  readonly #nodes: Nodes;
  readonly #patience: number;
  readonly #extra: number;
  readonly #end = new AbortController();
  readonly #retries = new RetryOrder();
  readonly #appends = new Map<Promise<unknown>, Link>(); // tries that are under way
  readonly #leasing = new Map<Link, number>(); // the reads of a worker whose leases would end with each link
  // Clients that fail together must not retry together. A factor for each call would change the order of the calls.
  readonly #jitter = (1 + Math.random()) / 2;
  #link?: Link;
  #turn = 0; // of the nodes, when the link was made
  #failed?: Link; // the last one on which a try has made the client leave its node
  #sending = 0; // tries that are under way

  /**
   * What can pass is tried again for `patience` milliseconds, or for `firstContact` if no node has ever
   * answered. A reply is waited for until then, too, and `extra` milliseconds longer, or for as long as bytes move.
   * `name` replaces that of the client.
   */
  constructor(nodes: Nodes, readonly mistakes: Mistakes, patience: number, extra = 0, readonly name?: string) {
    this.#extra = extra;
    this.#nodes = nodes;
    this.#patience = patience;
    try {
      setMaxListeners(0, this.#end.signal); // any number of requests may wait
    } catch (cause) {
      throw new TypeError("the client needs the AbortController of Node.js, which an imitation of a browser has replaced: in Jest or Vitest, " +
        "give the test the environment 'node'", { cause });
    }
  }

  get closed(): boolean {
    return this.#end.signal.aborted;
  }

  /** Ends all requests, with an error. */
  close(why: unknown): void {
    this.#end.abort(why);
    this.#link?.close();
    this.#leasing.forEach((_, link) => link.close());
    this.#appends.forEach((link) => link.close());
  }

  /** Sends a command until it is answered. All commands here may be sent twice: reads change nothing, and events have ids. */
  ask<Reply>(words: Word[], events: Sent[] = []): Promise<Reply> {
    return this.#ask({ words, events });
  }

  /** `ask` for a command of the program, which may be sent twice only if it is `repeatable`. */
  askRaw<Reply>(words: Word[], repeatable: boolean): Promise<Reply> {
    const copies = words.map((word) => (Buffer.isBuffer(word) ? Buffer.from(word) : word)); // the caller may reuse one
    return this.#ask({ words: copies, events: [], once: !repeatable, isRaw: true });
  }

  /** `ask` for a change. `effect` is added to the error if the command may have been carried out. */
  askChange<Reply>(words: Word[], effect: string): Promise<Reply> {
    return this.#ask({ words, events: [], effect });
  }

  /**
   * `ask` for a worker. After `stop`, the connection closes if a command has no reply for `stopSeconds`. To close it at
   * once would cost the events in a reply that is on its way a try.
   */
  askAsWorker<Reply>(
    words: Word[], stop: AbortSignal | undefined, how: Pick<Request, 'spare' | 'patience'> = {},
  ): Promise<Reply> {
    return this.#askUntilStopped({ words, events: [], ...how }, stop);
  }

  /**
   * `askAsWorker` for EGREAD, which is not repeated after `stop`. Leases end with their link, so that stays open until
   * the returned function is called, even if later requests go to another node.
   */
  async lease<Reply>(words: Word[], stop: AbortSignal | undefined): Promise<[Reply, () => void]> {
    const leasing: { link?: Link } = {};
    const reply = await this.#askUntilStopped<Reply>({ words, events: [], stop, leasing }, stop);
    return [reply, () => this.#endLeases(leasing.link!)];
  }

  async #askUntilStopped<Reply>(request: Request, stop: AbortSignal | undefined): Promise<Reply> {
    let waited = 0;
    // Node.js would warn of a leak if each of many workers listened to one signal.
    const timer = setInterval(() => {
      if (stop?.aborted) waited++;
      if (waited > stopSeconds) this.close(stop?.reason);
    }, 1000);
    try {
      return await this.#ask(request);
    } finally {
      clearInterval(timer);
    }
  }

  /** Waits with all the patience until a node serves commands. */
  async awaitNode(): Promise<void> {
    await this.#ask({ words: ['PING'], events: [], awaitsNode: true });
  }

  /** `ask` for a transaction under a partition key. */
  askUnder<Reply>(words: Word[], events: Sent[], key: string): Promise<Reply> {
    return this.#ask<Reply>({ words, events, key });
  }

  async #ask<Reply>(request: Request): Promise<Reply> {
    checkWords(request.words);
    const patience = request.patience ?? this.#patience;
    const limit = new Limit(Math.max(patience, shortest * this.#nodes.count) + this.#extra);
    const place = request.events.length > 0 ? this.#retries.enter(() => keyOf(request)) : undefined;
    try {
      return (await this.#insist(request, limit, place)) as Reply;
    } finally {
      limit.stop();
      if (place) this.#retries.leave(place);
    }
  }

  async #insist(request: Request, limit: Limit, place: Place | undefined): Promise<unknown> {
    const { words, events, once, awaitsNode, stop, effect } = request;
    const began = performance.now();
    let landed = false; // for all we know
    let error: unknown;
    let code = '';
    const refusing = new Set<number>();
    for (let tries = 1, pause = 10; ; tries++, pause = Math.min(2 * pause, 1000)) {
      let turn = this.#nodes.turn;
      try {
        if (place && this.#retries.isHeld(place)) await this.#retries.turn(place, limit.reached);
        turn = this.#nodes.turn;
        this.#end.signal.throwIfAborted();
        return await this.#send(request, limit);
      } catch (e) {
        // If the patience has cut a try short, the reply to the try before says more about the cause.
        if (!(e instanceof Lost && limit.over && code)) [error, code] = explained(e);
        landed ||= e instanceof Lost ? e.sent : unsure.includes(codeOf(e));
      }
      if (request.spare && isFull(error)) return request.spare.#ask({ ...request, spare: undefined });
      const node = turn % this.#nodes.count;
      if (refused.includes(code)) refusing.add(node);
      else refusing.delete(node);
      // A retry could hide that a module has failed after its write.
      const mayPass = isTransient(error, code) && !(request.isRaw && code === 'DBOPFAILED');
      const final = refusing.has(node) ? refusing.size === this.#nodes.count : code && !mayPass;
      const patience = this.#nodes.met || awaitsNode ? (request.patience ?? this.#patience) : firstContact;
      // Time alone says nothing: the program may have been busy with other things.
      const late = performance.now() - began > patience && tries > (this.#nodes.met ? 1 : this.#nodes.choices);
      if (!(this.closed || limit.over || (once && landed) || late || final)) {
        // An append that waits for an upgrade must not hold up those that need none.
        if (place && request.awaitsUpgrade) this.#retries.leave(place);
        else if (place) this.#retries.join(place);
        const isHeld = place !== undefined && this.#retries.isHeld(place);
        if (!stop?.aborted && !isHeld) await this.pause(Math.ceil(pause * this.#jitter));
        stop?.throwIfAborted();
        if (!limit.over) continue; // a later try would get no time for its reply
      }
      if (this.closed) error = this.#end.signal.reason;
      else if (!awaitsNode) this.#adviseWaiting(error, code);
      if (request.isRaw && landed) throw unknownOutcome(error, once || !code || unsure.includes(code));
      const certain = isSure(code, words);
      if (events.length > 0 && landed && !certain && !passed(error, events)) throw new Unknown(events.map((e) => e.id), error);
      throw effect && landed && !certain ? withEffect(error, effect) : error;
    }
  }

  #adviseWaiting(error: unknown, code: string): void {
    if (code === 'LOADING') advise(error, 'to wait longer for the node, call waitForCluster first');
    else if (!code && !this.#nodes.met) advise(error, `no node has answered yet: check ${String(this.#nodes)}, or call waitForCluster first`);
  }

  /** Waits, but not beyond `close`. */
  async pause(milliseconds: number): Promise<void> {
    await sleep(milliseconds, undefined, { signal: this.#end.signal }).catch(() => {});
  }

  /** Whether the next try needs another link. Calls keep their order only on one link, so a busy one stays if it may. */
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
    this.#link = this.#nodes.connect(silence, this.name);
    this.#link.sendAfter(earlier);
    return this.#link;
  }

  #endLeases(link: Link): void {
    const reads = this.#leasing.get(link)! - 1;
    if (reads > 0) this.#leasing.set(link, reads);
    else this.#leasing.delete(link);
    if (reads === 0 && link !== this.#link) link.retire();
  }

  async #send(request: Request, limit: Limit): Promise<unknown> {
    const { words } = request;
    const overdue = limit.reached;
    const silence = this.#nodes.silence(this.#patience, this.#extra);
    const link = !this.#link || this.#isSpent(this.#link, silence) ? this.#replaceLink(silence) : this.#link;
    const turn = this.#turn;
    if (request.leasing) this.#leasing.set(link, (this.#leasing.get(link) ?? 0) + 1);
    let sent: Promise<unknown> | undefined;
    this.#sending++;
    limit.watch(link.traffic);
    try {
      sent = link.send(words, overdue);
      if (request.events.length > 0) this.#appends.set(sent, link);
      const reply = await sent;
      this.#nodes.answered();
      if (request.leasing) request.leasing.link = link;
      return reply;
    } catch (e) {
      if (request.leasing) this.#endLeases(link);
      if (this.closed) throw e; // the program has ended the request, which says nothing about the node
      if (e instanceof ErrorReply) this.#nodes.answered();
      if (isFull(e)) {
        link.close();
        if (!request.spare) link.noteFailure();
        if (!request.spare && this.#nodes.choices > 1) this.#nodes.leave(turn, false);
        throw e;
      }
      if (e instanceof ErrorReply && needsUpgrade.test(e.message)) {
        request.awaitsUpgrade = true;
        throw e;
      }
      // If the only address takes no new connection, the present ones are the best there are.
      const leaves = e instanceof Lost ? e.sent || this.#nodes.count > 1 : elsewhere.includes(codeOf(e));
      if (link.dead || leaves) link.noteFailure();
      if (leaves) this.#nodes.leave(turn, e instanceof Lost && e.sent);
      if (leaves && link === this.#link) this.#failed = link;
      throw e;
    } finally {
      this.#sending--;
      limit.watch(undefined);
      if (sent) this.#appends.delete(sent);
    }
  }
}

/** The partition key of a transaction, or of an EAPPEND. */
function keyOf({ key, words }: Request): string {
  return key ?? (words.at(-2) === 'PARTITION_KEY' ? String(words.at(-1)) : defaultKeyOf(String(words[1])));
}

/** Adds a remedy to an error, which keeps its type and its code. Requests that have shared a link also share its error. */
function advise(error: unknown, remedy: string): void {
  if (!(error instanceof Error) || error.message.endsWith(remedy)) return;
  const message = `${error.message}; ${remedy}`;
  error.stack = error.stack?.replace(error.message, () => message);
  error.message = message;
}

/** Returns a copy of the error, because other requests may share it. */
function withEffect(error: unknown, effect: string): unknown {
  if (!(error instanceof Error)) return error;
  const copy = Object.assign(new Error(`${error.message}; ${effect}`, { cause: error }), error);
  return Object.setPrototypeOf(copy, Object.getPrototypeOf(error) as object);
}

/** A refusal of a later try must not keep its class, since that would say that nothing was done. */
function unknownOutcome(error: unknown, keepsClass: boolean): Error {
  const copy = withEffect(error, 'the outcome is unknown: the command may have been carried out');
  return keepsClass && copy instanceof Error ? alsoUnknown(copy) : new Unknown([], error);
}

const isTransient = (error: unknown, code: string): boolean =>
  isFull(error) || (passing.includes(code) && !needsOperator.test((error as Error).message));

const codeOf = (e: unknown): string => (e instanceof ErrorReply ? e.message.split(' ', 1)[0]! : '');

/** An error as the caller gets it, and its code, unless the node was only out of reach. */
function explained(e: unknown): [error: unknown, code: string] {
  const code = codeOf(e);
  if (code) return [new (errors[code] ?? SierraError)((e as Error).message), code];
  const why = e instanceof Lost ? e.cause : e;
  if (why instanceof Error && 'code' in why && untrusted.test(String(why.code))) return [new CertificateRefused(why), 'CERTIFICATE'];
  // An AggregateError has an error for each address of a name, and no text of its own.
  const last: unknown = why instanceof AggregateError ? why.errors.at(-1) : why;
  return [e instanceof Lost && last instanceof Error ? asOwn(last) : last, ''];
}

/** The work of a condition depends on the state of the leader's index, so an earlier try may have needed less. */
const isSure = (code: string, words: Word[]): boolean =>
  sure.includes(code) && !(code === 'TOOLARGE' && words[0] === 'ETAPPEND' && words[2] === 'UNLESS');

/** Whether all streams have gone past what was expected, so that no earlier try can land. */
function passed(error: unknown, events: Sent[]): boolean {
  const at = error instanceof WrongVersion ? error.current : undefined;
  return at !== undefined && events.every(({ expected }) => expected !== 'exists' && (typeof expected === 'string' || expected < at));
}
