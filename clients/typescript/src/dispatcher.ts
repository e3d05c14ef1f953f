/** Decides when a worker reads, and which of its jobs it starts or gives back. */
import { stateOf, type Ask, type Dealt } from './groups.js';
import { Leases, type Delivery, type Held, type Next } from './leases.js';
import type { Word } from './link.js';
import type { Mistakes } from './mistakes.js';
import { Later } from './outcome.js';
import { Pace } from './pace.js';
import { clearTimeout, setTimeout } from './timers.js';

/** The requests of a worker. */
export type Requests = {
  read: (...words: Word[]) => Promise<Delivery>;
  ask: Ask; // never waits behind a read
  aside: Ask; // for renewals, which must not wait for an acknowledgement
  briefly: Ask; // gives up after some seconds
  mistakes: Mistakes;
  slowAfter?: () => number; // replaces the constant, so that a test does not depend on the clock
};

/** What has become of a job: it is done, it must come later, or it has failed, with these options for EGFAIL. */
export type Outcome = undefined | Later | Word[];

export type Plan = {
  group: string;
  name: string;
  concurrency: number;
  count: number;
  maxLease: number;
  signal: AbortSignal | undefined;
  untilEnd: boolean | undefined;
  attempt: (event: Dealt, lease: () => AbortSignal) => Promise<Outcome>;
};

const wait = 1000; // milliseconds that a read waits for events, before `signal` is looked at again
const waitUntilEnd = 100; // the same with `untilEnd`, before the state of the group is looked at
const slowAfter = 1000; // for which a job may wait, before the next renewal releases it
const laterMin = 100; // so that a handler which always names a past time does not spin
const laterMax = 24 * 86_400_000; // the limit of EGRELEASE
const renewEvery = 1000; // between renewals of the leases, unless that is more than a third of the time-out
const heldMax = 5000; // beyond which a worker waits for its acknowledgements; a request takes 10,000 receipts
const checksMax = 3; // renewals before one start: an answer that has taken long may be out of date itself

export class Dispatcher {
  readonly #client: Requests;
  readonly #plan: Plan;
  readonly #leases: Leases;
  readonly #pace: Pace;
  readonly #running = new Map<string, Held>(); // by stream; a job keeps its slot until its failure is reported
  #waiting: Held[] = []; // the queues of all streams, in the order of their delivery
  #alone: Held | undefined; // the suspect job that runs
  #isReading = false;
  #blocks = 0; // requests before whose replies no job may start
  #checks = 0; // renewals since the last start
  #timer: NodeJS.Timeout | undefined;
  #isRenewing = false;
  #isAtEnd = false;
  #failure: { error: unknown } | undefined;
  #wake = (): void => {};

  constructor(client: Requests, plan: Plan) {
    this.#client = client;
    this.#plan = plan;
    this.#leases = new Leases(client.ask, plan.group, () => this.#wake(), (error) => this.#fail(error));
    this.#pace = new Pace(plan.concurrency);
  }

  /** Ends only when no handler runs, and says whether the group has come to its end. */
  async run(): Promise<boolean> {
    for (;;) {
      const change = new Promise<void>((resolve) => (this.#wake = resolve));
      this.#advance();
      this.#keepAlive();
      if (this.#isStopping() && !this.#isReading && this.#leases.held.size === 0) break;
      await change;
    }
    if (this.#failure) throw this.#failure.error;
    return this.#isAtEnd;
  }

  #isStopping(): boolean {
    return this.#isAtEnd || this.#failure !== undefined || Boolean(this.#plan.signal?.aborted);
  }

  #fail(error: unknown): void {
    this.#failure ??= { error };
  }

  #launch(task: Promise<void>): void {
    void task.catch((error: unknown) => this.#fail(error)).then(() => this.#wake());
  }

  #advance(): void {
    const suspect = this.#suspect();
    const isOpen = !suspect && (!this.#alone || this.#isOverdue(this.#alone));
    if (suspect) this.#startAlone(suspect);
    if (isOpen) this.#fillSlots();
    if (this.#isStopping()) this.#giveBack(() => true);
    else if (isOpen) this.#readMore();
  }

  /** The waiting job that must run alone. One that waits for an overdue handler must not hold up the other streams. */
  #suspect(): Held | undefined {
    if (this.#leases.tries === 1) return undefined; // a crash would park the job while it waits
    return this.#waiting.find((job) => job.event.suspect && !this.#isOverdue(this.#running.get(job.stream)));
  }

  /** A crash costs a try for each job that the worker holds, even for one that is done but not acknowledged. */
  #startAlone(suspect: Held): void {
    this.#giveBack((job) => job !== suspect);
    const isAlone = !this.#isReading && this.#leases.isSettled && this.#overdue().length === this.#running.size;
    if (isAlone && this.#mayStart()) this.#start(suspect);
  }

  #fillSlots(): void {
    while (this.#mayStart()) {
      const job = this.#waiting.find(({ stream }) => !this.#running.has(stream));
      if (!job) return;
      this.#start(job);
    }
  }

  #mayStart(): boolean {
    return this.#running.size < this.#plan.concurrency && this.#blocks === 0 && !this.#isStopping();
  }

  /** Renews the leases instead, if that of the job may be about to end: the program may have been busy. */
  #start(job: Held): void {
    if (performance.now() - job.renewed >= (this.#leases.timeout * 2) / 3 && this.#checks < checksMax) {
      this.#checks++;
      this.#launch(this.#blocking(this.#renew(this.#client.ask)));
      return;
    }
    this.#checks = 0;
    this.#waiting.splice(this.#waiting.indexOf(job), 1);
    this.#running.set(job.stream, job);
    if (job.event.suspect && this.#leases.tries !== 1) this.#alone = job;
    this.#launch(this.#handle(job));
  }

  /** Starts no job until a request has ended, and the worker has acted on its reply. */
  async #blocking(request: Promise<void>): Promise<void> {
    this.#blocks++;
    try {
      await request;
    } catch (error) {
      this.#fail(error);
    } finally {
      this.#blocks--;
    }
  }

  async #handle(job: Held): Promise<void> {
    try {
      const outcome = await this.#plan.attempt(job.event, job.begin(this.#leases.timeout));
      this.#pace.note(job.end());
      if (outcome === undefined && !this.#leases.mayTakeAhead) {
        await this.#client.ask('EGACK', this.#plan.group, job.event.receipt); // the job keeps its slot and its stream
        this.#leases.drop([job]);
      } else if (outcome === undefined) {
        this.#leases.acknowledge(job, this.#nextAfter(job));
        if (this.#leases.isLate) await this.#leases.send();
      } else if (!(outcome instanceof Later)) {
        await this.#report(job, 'EGFAIL', job.event.receipt, ...outcome);
      } else if (outcome.group) {
        await this.#blocking(this.#pause(job, outcome).catch((error: unknown) => this.#abandon(job, error)));
      } else {
        await this.#postpone(job, outcome);
      }
    } catch (error) {
      this.#abandon(job, error);
    } finally {
      this.#running.delete(job.stream);
      if (this.#alone === job) this.#alone = undefined;
    }
  }

  #nextAfter(job: Held): Next {
    if (this.#waiting.some(({ stream }) => stream === job.stream)) return 'same stream';
    return this.#waiting.some(({ stream }) => !this.#running.has(stream)) ? 'other stream' : 'nothing';
  }

  /** Ends the worker, whose closed connection then costs the job a try. */
  #abandon(job: Held, error: unknown): void {
    this.#fail(error);
    job.end();
    this.#leases.drop([job]);
  }

  /** Reports a job that is not done. The later jobs of its lease go back with it. */
  async #report(job: Held, command: string, ...words: Word[]): Promise<void> {
    this.#leases.drop(this.#takeWaiting(({ stream, reply }) => stream === job.stream && reply === job.reply));
    this.#leases.hurry();
    await this.#client.ask(command, this.#plan.group, ...words);
    this.#leases.drop([job]);
  }

  #postpone(job: Held, later: Later): Promise<void> {
    return this.#report(job, 'EGRELEASE', 'DELAY', waitOf(later), job.event.receipt);
  }

  /**
   * The pause precedes the release, or another worker would take the job. It is sent as a duration, because the clock
   * of the server may differ.
   */
  async #pause(job: Held, later: Later): Promise<void> {
    const { group } = this.#plan;
    try {
      await this.#client.briefly('EGROUP', 'PAUSE', group, 'FOR', waitOf(later));
    } catch (e) {
      const text = `a handler could not pause the group "${group}", so only its own event waits; ${String(e)}`;
      this.#client.mistakes.warn(text);
      return this.#postpone(job, later);
    }
    this.#leases.release([job]);
    this.#giveBack(() => true);
  }

  /** With one slot, replies mark no job as suspect. Such a job is alone only if the worker reads with empty hands. */
  #readMore(): void {
    const { concurrency, count } = this.#plan;
    if (this.#isReading || this.#blocks > 0 || this.#leases.held.size > (concurrency === 1 ? 0 : heldMax)) return;
    const free = concurrency - this.#running.size;
    const paced = this.#pace.count(free, this.#waiting.length);
    const wanted = Math.min(paced, count, this.#leases.mayTakeAhead ? Infinity : free);
    if (wanted > 0) this.#launch(this.#read(wanted));
  }

  async #read(count: number): Promise<void> {
    const { group, name, concurrency, signal, untilEnd } = this.#plan;
    const options = ['COUNT', count, 'BLOCK', untilEnd ? waitUntilEnd : wait];
    if (concurrency > 1) options.push('WITHSUSPECT');
    this.#isReading = true;
    try {
      this.#enqueue(this.#leases.take(await this.#client.read('EGREAD', group, name, ...options)));
      if (untilEnd && this.#leases.held.size === 0) this.#isAtEnd = await hasEnded(this.#client.ask, group);
    } catch (error) {
      if (!(signal?.aborted && error === signal.reason)) this.#fail(error);
    } finally {
      this.#isReading = false;
    }
  }

  /** A stream comes again only when its earlier lease has ended. */
  #enqueue(jobs: Held[]): void {
    const streams = new Set(jobs.map(({ stream }) => stream));
    for (const stream of streams) this.#running.get(stream)?.lose();
    this.#leases.drop(this.#takeWaiting(({ stream }) => streams.has(stream)));
    this.#waiting.push(...jobs);
  }

  #takeWaiting(isTaken: (job: Held) => unknown): Held[] {
    const [taken, kept]: [Held[], Held[]] = [[], []];
    for (const job of this.#waiting) (isTaken(job) ? taken : kept).push(job);
    this.#waiting = kept;
    return taken;
  }

  #giveBack(isUnwanted: (job: Held) => unknown): void {
    this.#leases.release(this.#takeWaiting(isUnwanted));
  }

  /** Whether the handler of a job has outlasted `maxLease`. It may never return. */
  #isOverdue(job: Held | undefined): boolean {
    return job?.began !== undefined && performance.now() - job.began >= this.#plan.maxLease;
  }

  #overdue(): Held[] {
    return [...this.#running.values()].filter((job) => this.#isOverdue(job));
  }

  /** Keeps a timer for as long as the worker holds jobs, and knows their time-out. */
  #keepAlive(): void {
    const { held, timeout } = this.#leases;
    if (held.size === 0) {
      clearTimeout(this.#timer);
      this.#timer = undefined;
    } else if (timeout > 0 && !this.#isRenewing) {
      this.#timer ??= setTimeout(() => this.#launch(this.#tick()), Math.min(renewEvery, timeout / 3)).unref();
    }
  }

  async #tick(): Promise<void> {
    this.#timer = undefined;
    this.#isRenewing = true;
    await this.#renew(this.#client.aside).catch(() => {}); // the next tick tries again, and so does a start
    this.#isRenewing = false;
    this.#giveBackStuck();
  }

  /** The receipt of any job renews the lease of its whole stream, so the stream of an overdue handler is left out. */
  async #renew(ask: Ask): Promise<void> {
    const jobs = [...this.#leases.held].filter(({ stream }) => !this.#isOverdue(this.#running.get(stream)));
    const lost = await this.#leases.renew(ask, jobs);
    this.#leases.drop(this.#takeWaiting((job) => lost.has(job)));
  }

  /** Releases the jobs that wait behind slow handlers. A suspect job stays, or no busy worker would ever run it. */
  #giveBackStuck(): void {
    if (this.#running.size === 0) return;
    const isJammed = this.#overdue().length === this.#plan.concurrency;
    const suspect = this.#suspect();
    const limit = performance.now() - (this.#client.slowAfter?.() ?? slowAfter);
    const isStuck = (job: Held) => job.reply.received <= limit || this.#isOverdue(this.#running.get(job.stream));
    const stuck = this.#takeWaiting((job) => isJammed || (job !== suspect && isStuck(job)));
    if (stuck.length > 0) this.#pace.reset();
    this.#leases.release(stuck);
  }
}

const waitOf = (later: Later): number => Math.min(Math.max(later.time.getTime() - Date.now(), laterMin), laterMax);

async function hasEnded(ask: Ask, group: string): Promise<boolean> {
  const { lag, delayed, due } = await stateOf(ask, group);
  return lag === 0 && delayed === 0 && due === undefined;
}
