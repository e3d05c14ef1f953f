import { setMaxListeners } from 'node:events';
import { ErrorReply } from 'redis';
import { CallOrder, hasCome, type Kind, type Target, type Turn } from './call-order.js';
import {
  CertificateRefused, Matched, SierraError, Unknown, WrongVersion, alsoUnknown, asOwn, isFull,
} from './errors.js';
import type { Sent } from './event.js';
import { codeOf, Lane, needsUpgrade } from './lane.js';
import { Lanes } from './lanes.js';
import { Leaders } from './leaders.js';
import { Limit } from './limit.js';
import { Lost, type Command, type Link, type Word } from './link.js';
import type { Mistakes } from './mistakes.js';
import { shortest, type Nodes } from './nodes.js';
import { checkWords } from './options.js';
import { RetryOrder, type Place } from './retry-order.js';
import { clearInterval, setInterval, sleep } from './timers.js';

const passing = ['BUSY', 'UNAVAILABLE', 'LOADING', 'NOTLEADER', 'TIMEOUT', 'DBOPFAILED']; // worth another try
const refused = ['DENIED', 'CERTIFICATE']; // final once each node has had its turn
const untrusted = /CERT|CRL|LEAF_SIGNATURE|INVALID_CA|INVALID_PURPOSE|PATH_LENGTH/; // codes of Node.js, which has no type for them
const unsure = ['TIMEOUT', 'DBOPFAILED']; // it may have been done, or may still be
const sure = ['INVALIDARG', 'TOOLARGE', 'IDCONFLICT', 'MATCHED']; // true of the tries before, too
const needsOperator = /^UNAVAILABLE .*\bneeds format \d+: send ECLUSTER UPGRADE/; // no retry can end it
const errors: Record<string, typeof SierraError> = { WRONGVER: WrongVersion, MATCHED: Matched };
const firstContact = 2000; // milliseconds after which a wrong address shows
const stopSeconds = 5; // for which a worker that was told to stop waits for a reply

const streamIdMax = 255; // bytes

/** What a read concerns. `inOneTurn` adds the `turn` that several reads share. */
export type ReadTarget = Target & { turn?: Turn | undefined };

type Request = Command & {
  events: Sent[];
  isRead?: boolean; // it may take another link than the changes
  target?: ReadTarget | undefined; // the calls with one partition key keep their order
  once?: boolean; // a command that may have been carried out is not sent again
  isRaw?: boolean;
  spare?: Connection | undefined; // takes the command if the node has no room for a link of this connection
  awaitsNode?: boolean; // the patience applies even if no node has ever answered
  stop?: AbortSignal | undefined; // after it, a failed try is not repeated
  patience?: number | undefined; // replaces that of the connection
  leasing?: { end?: () => void }; // the link that has answered stays open until `end` is called
  effect?: string | undefined; // what the error says if the command may have been carried out
};

/** A request that has not ended, and its places among the others. */
type Call = {
  readonly request: Request;
  readonly kind: Kind;
  readonly limit: Limit;
  turn: Turn | undefined; // unless it is shared
  place: Place | undefined;
  hasLane: boolean;
};

/** Asks one node after the other, until there is an answer. */
export class Connection {
  /** It serves an endless loop, whose caller would not learn of an outage. */
  logsOutages: boolean;
  /** The last connection of its loop has given up in an outage, and this one has had no reply yet. */
  hasWaited = false;
  readonly #nodes: Nodes;
  readonly #patience: number;
  readonly #extra: number;
  readonly #end = new AbortController();
  readonly #order = new CallOrder();
  readonly #retries = new RetryOrder();
  readonly #lanes: Lanes;
  #leaders: Leaders | undefined;
  // Clients that fail together must not retry together. A factor for each call would change the order of the calls.
  readonly #jitter = (1 + Math.random()) / 2;

  /**
   * What can pass is tried again for `patience` milliseconds, or for `firstContact` if no node has ever
   * answered. A reply is waited for until then, too, and `extra` milliseconds longer, or for as long as bytes move.
   * `name` replaces that of the client.
   */
  constructor(nodes: Nodes, readonly mistakes: Mistakes, patience: number, extra = 0, readonly name?: string) {
    this.#extra = extra;
    this.#nodes = nodes;
    this.#patience = patience;
    this.logsOutages = patience === Infinity;
    this.#lanes = new Lanes(() => new Lane(nodes, name));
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

  /** Lets `read` go to the leader of a bucket that the usual node lacks. One connection of a client may do so. */
  routeReads(): void {
    const usualLink = () => this.#lanes.of('read').link(this.#nodes.silence(this.#patience, this.#extra));
    this.#leaders = new Leaders(this.#nodes, usualLink);
  }

  /** Ends all requests, with an error. */
  close(why: unknown): void {
    this.#end.abort(why);
    this.#lanes.close();
    this.#leaders?.close();
  }

  /** Sends a command until it is answered. All commands here may be sent twice: reads change nothing, and events have ids. */
  ask<Reply>(words: Word[]): Promise<Reply> {
    return this.#ask({ words, events: [] });
  }

  /** `ask` for a read that does not block. It waits for no change, except the earlier ones of its `target`. */
  read<Reply>(words: Word[], target?: ReadTarget): Promise<Reply> {
    const link = target && this.#leaders?.linkFor(words, target);
    if (!link) return this.#ask({ words, events: [], isRead: true, target });
    const read = (turn: Turn) => this.#readRouted<Reply>(link, words, { ...target, turn });
    return target.turn ? read(target.turn) : this.inOneTurn(target, read);
  }

  /** Both tries have one turn, so a later change overtakes neither. A read that has to wait takes the usual way. */
  async #readRouted<Reply>(link: Link, words: Word[], target: ReadTarget & { turn: Turn }): Promise<Reply> {
    checkWords(words);
    const reply = hasCome(target.turn) ? await this.#leaders?.read(link, words) : undefined;
    return reply === undefined ? this.#ask({ words, events: [], isRead: true, target }) : (reply as Reply);
  }

  /** Runs several reads of a target, which no later change of it overtakes. */
  async inOneTurn<Result>(target: Target, read: (turn: Turn) => Promise<Result>): Promise<Result> {
    const turn = this.#order.enter(target, 'read');
    try {
      return await read(turn);
    } finally {
      this.#order.leave(turn);
    }
  }

  /** `ask` for an append of some events, or a deletion. It waits for the earlier reads of its `target`. */
  write<Reply>({ words, unpacked }: Command, target: Target, events: Sent[] = []): Promise<Reply> {
    return this.#ask({ words, events, target, unpacked });
  }

  /** `ask` for a command of the program, which may be sent twice only if it is `repeatable`. */
  askRaw<Reply>(words: Word[], repeatable: boolean): Promise<Reply> {
    const copies = words.map((word) => (Buffer.isBuffer(word) ? Buffer.from(word) : word)); // the caller may reuse one
    return this.#ask({ words: copies, events: [], once: !repeatable, isRaw: true, target: targetIn(words) });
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
    const leasing: { end?: () => void } = {};
    const reply = await this.#askUntilStopped<Reply>({ words, events: [], stop, leasing }, stop);
    return [reply, leasing.end!];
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

  async #ask<Reply>(request: Request): Promise<Reply> {
    const { words, target } = request;
    checkWords(words);
    const patience = request.patience ?? this.#patience;
    const limit = new Limit(Math.max(patience, shortest * this.#nodes.count) + this.#extra);
    const kind = request.isRead ? 'read' : 'change';
    const turn = target && !target.turn ? this.#order.enter(target, kind) : undefined;
    const call: Call = { request, kind, limit, turn, place: undefined, hasLane: false };
    try {
      return (await this.#insist(call)) as Reply;
    } finally {
      limit.stop();
      if (call.hasLane) this.#lanes.leave(kind);
      this.#leaveOrder(call);
    }
  }

  /** Lets the later calls with the same key go on. */
  #leaveOrder(call: Call): void {
    if (call.place) this.#retries.leave(call.place);
    if (call.turn) this.#order.leave(call.turn);
    call.turn = undefined;
  }

  /** Waits for earlier calls. Those may be slow, so the patience lasts for as long as bytes move. */
  async #waitFor(earlier: Promise<void>, limit: Limit): Promise<void> {
    limit.watch(this.#lanes);
    try {
      await new Promise((resolve, reject) => {
        limit.onEnd((e) => reject(new Lost(false, e)));
        void earlier.then(resolve);
      });
      limit.keepExtension();
    } finally {
      limit.watch(undefined);
    }
  }

  /** Is called when the turn of a call has come. */
  #begin(call: Call): void {
    const { events, target } = call.request;
    this.#lanes.enter(call.kind);
    call.hasLane = true;
    if (target && events.length > 0) call.place = this.#retries.enter(target);
  }

  async #insist(call: Call): Promise<unknown> {
    const { request, limit } = call;
    const { words, events, once, awaitsNode, stop, effect } = request;
    const began = performance.now();
    const earlier = (call.turn ?? request.target?.turn)?.earlier;
    let landed = false; // for all we know
    let awaitsUpgrade = false;
    let error: unknown;
    let code = '';
    let refusing: Set<number> | undefined;
    for (let tries = 1, pause = 10; ; tries++, pause = Math.min(2 * pause, 1000)) {
      let turn = this.#nodes.turn;
      try {
        if (earlier && !call.hasLane) await this.#waitFor(earlier, limit);
        this.#end.signal.throwIfAborted();
        if (!call.hasLane) this.#begin(call);
        if (call.place && this.#retries.isHeld(call.place)) {
          await this.#waitFor(this.#retries.turn(call.place), limit);
          this.#end.signal.throwIfAborted();
        }
        turn = this.#nodes.turn;
        const reply = await this.#send(call);
        if (this.logsOutages) this.#nodes.outage.noteReply(tries > 1 || this.hasWaited);
        this.hasWaited = false;
        return reply;
      } catch (e) {
        // If the patience has cut a try short, the reply to the try before says more about the cause.
        if (!(e instanceof Lost && limit.over && code)) [error, code] = explained(e);
        landed ||= e instanceof Lost ? e.sent : unsure.includes(codeOf(e));
        awaitsUpgrade ||= needsUpgrade(e);
      }
      if (request.spare && isFull(error)) return request.spare.#ask({ ...request, spare: undefined });
      refusing ??= new Set();
      const node = turn % this.#nodes.count;
      if (refused.includes(code)) refusing.add(node);
      else refusing.delete(node);
      // A retry could hide that a module has failed after its write.
      const mayPass = isTransient(error, code) && !(request.isRaw && code === 'DBOPFAILED');
      const final = refusing.has(node) ? refusing.size === this.#nodes.count : code && !mayPass;
      const patience = this.#nodes.met || awaitsNode ? (request.patience ?? this.#patience) : firstContact;
      // Time alone says nothing: the program may have been busy with other things.
      const late = performance.now() - began > patience && tries > (this.#nodes.met ? 1 : this.#nodes.choices);
      if (this.logsOutages && this.#nodes.met && !this.closed && !final) this.#nodes.outage.noteFailure(began, error);
      if (!(this.closed || limit.over || (once && landed) || late || final)) {
        // An append that waits for an upgrade must not hold up those that need none.
        const { place } = call;
        if (awaitsUpgrade) this.#leaveOrder(call);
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

  async #send(call: Call): Promise<unknown> {
    const { request, kind, limit } = call;
    const lane = this.#lanes.of(kind);
    const link = lane.link(this.#nodes.silence(this.#patience, this.#extra));
    const { turn } = lane;
    if (request.leasing) lane.beginLeases(link);
    limit.watch(link.traffic);
    const sent = lane.send(link, request, limit, request.events.length > 0);
    try {
      const reply = await sent;
      this.#nodes.answered();
      if (request.leasing) request.leasing.end = () => lane.endLeases(link);
      return reply;
    } catch (e) {
      if (request.leasing) lane.endLeases(link);
      if (this.closed) throw e; // the program has ended the request, which says nothing about the node
      if (e instanceof ErrorReply) this.#nodes.answered();
      if (isFull(e)) link.close();
      if (link.wasOpened || limit.over || !this.#lanes.giveUp(kind, lane)) {
        if (!(request.spare && isFull(e))) lane.noteError(e, link, turn);
        throw e;
      }
    } finally {
      lane.ended(sent);
      limit.watch(undefined);
    }
    return this.#send(call); // the node has got nothing, so this is still the same try
  }
}

/** The stream that a raw command names first, as those of SierraDB do. A wrong guess can only make a call wait. */
function targetIn(words: Word[]): Target | undefined {
  const [, first] = words;
  if (!(typeof first === 'string' || Buffer.isBuffer(first)) || first.length > streamIdMax) return undefined;
  const key = words.indexOf('PARTITION_KEY', 2);
  return { stream: String(first), partitionKey: key < 0 ? undefined : String(words[key + 1]) };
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
