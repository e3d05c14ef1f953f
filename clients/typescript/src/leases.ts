/** The jobs that a worker holds, and the requests that renew and end their leases. */
import { SierraError } from './errors.js';
import type { Ask, Dealt } from './groups.js';
import type { Word } from './link.js';
import { clearTimeout, setImmediate, setTimeout } from './timers.js';

/** The reply to a read. Its connection stays open until `close`, because the leases would end with it. */
export type Delivery = { events: Dealt[]; close: () => void };

const ackEvery = 100; // milliseconds for which acknowledgements are gathered while their streams have further jobs
const lastAckEvery = 10; // the same while only other streams have some

/**
 * What the jobs of one read share. `open` counts those that the worker holds. They have one time of arrival, because a
 * stream's queue must go back as a whole: the release of a job ends the lease of the later ones, too.
 */
type Reply = { readonly received: number; open: number; close: () => void };

/** What the worker can start when a job has ended. */
export type Next = 'same stream' | 'other stream' | 'nothing';

type Renewal = { timeout_ms: number; receipts: Buffer[]; tries?: number };

/** One delivery of an event. */
export class Held {
  readonly stream: string;
  renewed: number;
  /** When the handler has got the job, until it has returned. */
  began: number | undefined;
  #lease: AbortController | undefined;
  #expiry: NodeJS.Timeout | undefined;
  #timeout = 0;
  #isWatched = false; // the handler has the signal

  constructor(readonly event: Dealt, readonly reply: Reply) {
    this.renewed = reply.received;
    this.stream = event.partition_key + event.stream_id.toString('latin1');
  }

  /**
   * Notes that the handler gets the job. The result gives the signal of its lease. Few handlers ask for that, and it
   * would cost more than the rest of a quick job.
   */
  begin(timeout: number): () => AbortSignal {
    const lease = new AbortController();
    this.began = performance.now();
    this.#lease = lease;
    this.#timeout = timeout;
    return () => {
      if (!this.#isWatched) {
        this.#isWatched = true;
        this.watch(this.#timeout);
      }
      return lease.signal;
    };
  }

  /** Notes that the handler has returned, and returns the milliseconds that it has taken. */
  end(): number {
    const taken = performance.now() - this.began!;
    this.began = undefined;
    this.#lease = undefined;
    clearTimeout(this.#expiry);
    return taken;
  }

  /** Tells the handler if its lease has ended, and else looks again when it will have: a renewal may wait longer. */
  watch(timeout: number): void {
    clearTimeout(this.#expiry);
    this.#timeout = timeout;
    if (!this.#lease || !this.#isWatched) return;
    const left = this.renewed + timeout - performance.now();
    if (left <= 0) this.lose();
    else this.#expiry = setTimeout(() => this.watch(timeout), Math.min(left, 2 ** 31 - 1)).unref();
  }

  lose(): void {
    this.#lease?.abort(new Error('the lease has ended'));
  }
}

export class Leases {
  /** That of the group, or 0 until a node has told it. */
  timeout = 0;
  /** Likewise. */
  tries = 0;
  readonly held = new Set<Held>();
  readonly #done: Held[] = []; // their acknowledgement is not sent yet
  readonly #unwanted: Held[] = []; // their release is not sent yet
  #sending: Promise<void> | undefined;
  #sent = performance.now();
  #isDue = false; // something must be sent without delay
  #timer: NodeJS.Timeout | undefined;
  #briefTimer: NodeJS.Timeout | undefined;

  /** `onSent` is called after each batch of acknowledgements and releases, and `onError` if a batch fails for good. */
  constructor(
    readonly ask: Ask, readonly group: string, readonly onSent: () => void, readonly onError: (error: unknown) => void,
  ) {}

  /**
   * Whether the group is known to have several tries. With one try, a crash parks the first unacknowledged job of each
   * stream that the worker holds, so that must be the job which is running.
   */
  get mayTakeAhead(): boolean {
    return this.tries > 1;
  }

  /** Whether the server has answered all acknowledgements and releases. */
  get isSettled(): boolean {
    return !this.#sending && this.#done.length + this.#unwanted.length === 0;
  }

  /** Whether nothing was sent for a while. Handlers that never await anything keep the timers from running. */
  get isLate(): boolean {
    return !this.#sending && performance.now() - this.#sent >= ackEvery;
  }

  take({ events, close }: Delivery): Held[] {
    if (events.length === 0) close();
    if (this.held.size === 0) this.#sent = performance.now();
    const reply = { received: performance.now(), open: events.length, close };
    const jobs = events.map((event) => new Held(event, reply));
    for (const job of jobs) this.held.add(job);
    return jobs;
  }

  /** Forgets jobs without a word to the server. */
  drop(jobs: Held[]): void {
    for (const job of jobs) {
      if (!this.held.delete(job)) continue;
      job.reply.open--;
      if (job.reply.open === 0) job.reply.close();
    }
  }

  /**
   * The server holds back the next job of a stream until the last one that the worker had is acknowledged. So that
   * acknowledgement waits only briefly, and only if the worker has something else to do.
   */
  acknowledge(job: Held, next: Next): void {
    this.#done.push(job);
    if (next === 'nothing') this.#sendSoon();
    else if (next === 'same stream') this.#timer ??= setTimeout(() => this.#sendSoon(), ackEvery);
    else this.#briefTimer ??= setTimeout(() => this.#sendSoon(), lastAckEvery);
  }

  /** Ends the gathering. A stream whose job has failed comes again only when its earlier jobs are acknowledged. */
  hurry(): void {
    if (this.#done.length > 0) this.#sendSoon();
  }

  release(jobs: Held[]): void {
    this.#unwanted.push(...jobs);
    if (jobs.length > 0) this.#sendSoon();
  }

  /** Sends the acknowledgements and releases, unless a batch is under way. The promise never fails. */
  send(): Promise<void> {
    this.#sending ??= this.#sendBatch().catch(this.onError).finally(() => {
      this.#sending = undefined;
      if (this.#isDue) void this.send();
      this.onSent();
    });
    return this.#sending;
  }

  /** Renews the leases of some jobs, and returns the jobs whose leases have ended. */
  async renew(ask: Ask, jobs: Held[]): Promise<Set<Held>> {
    const lost = new Set<Held>();
    if (jobs.length === 0) return lost;
    const sent = performance.now();
    const reply = await ask<Renewal>('EGEXTEND', this.group, ...receiptsOf(jobs));
    const lasting = new Set(reply.receipts.map(String));
    this.timeout = reply.timeout_ms;
    this.tries = reply.tries ?? 0;
    for (const job of jobs) {
      if (lasting.has(String(job.event.receipt))) {
        job.renewed = Math.max(job.renewed, sent);
        job.watch(this.timeout);
      } else {
        job.lose();
        lost.add(job);
      }
    }
    return lost;
  }

  /** The jobs that end in one turn of the event loop share a request. */
  #sendSoon(): void {
    if (this.#isDue) return;
    this.#isDue = true;
    setImmediate(() => {
      if (this.#isDue) void this.send();
    });
  }

  async #sendBatch(): Promise<void> {
    const [done, unwanted] = [this.#done.splice(0), this.#unwanted.splice(0)];
    clearTimeout(this.#timer);
    clearTimeout(this.#briefTimer);
    this.#timer = undefined;
    this.#briefTimer = undefined;
    this.#isDue = false;
    try {
      if (done.length > 0) await this.ask('EGACK', this.group, ...receiptsOf(done));
      if (unwanted.length > 0) await this.#sendRelease(['EGRELEASE', this.group, ...receiptsOf(unwanted)]);
    } finally {
      this.#sent = performance.now();
      this.drop([...done, ...unwanted]);
    }
  }

  /** The connection does not repeat a request after ERR, but jobs that are not released would lose a try. */
  async #sendRelease(words: Word[]): Promise<void> {
    try {
      await this.ask(...words);
    } catch (e) {
      if (!(e instanceof SierraError && e.code === 'ERR')) throw e;
      await this.ask(...words);
    }
  }
}

const receiptsOf = (jobs: Held[]): Buffer[] => jobs.map((job) => job.event.receipt);
