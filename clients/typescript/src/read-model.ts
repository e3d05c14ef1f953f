import { Backlog, batchSize } from './backlog.js';
import { millisecondsOf, type Duration } from './duration.js';
import { SierraError } from './errors.js';
import { described, keyed, type Keyed, type Undecoded } from './event.js';
import { ERASED } from './forget.js';
import type { ModelState } from './model-state.js';
import { checkOptions } from './options.js';
import { poolRemedy } from './pool-watch.js';
import { reportedFailure } from './report.js';
import { Runner } from './runner.js';
import { canonical, keyOf } from './selection.js';
import { skip } from './skip.js';
import { clearTimeout, setTimeout } from './timers.js';

const longestPoll = 200;
const longestShare = 1000; // milliseconds for which a probe holds up other calls at most, since its connection may be dead

/** The checkpoint at the last look of a wait, and the failure that another process has reported since it is there. */
type Seen = { position?: string; reported?: string | undefined };

/** With a `stream` that exists, `wait` is only for the events of that stream's partition, and asks only one bucket. */
export type Waiting = Keyed & { stream?: string | undefined };

/**
 * Tables that a handler derives from events. Any number of processes may run it, and each event takes effect once. Get it from
 * `SierraDB.readModel`.
 */
export class ReadModel {
  readonly #model: ModelState;
  #running: { runner: Runner; done: Promise<void> } | undefined;
  #lastRun: Promise<void> | undefined;
  #latestProbe: Promise<Backlog | undefined> | undefined; // gives undefined if it has failed or is late

  constructor(model: ModelState) {
    this.#model = model;
  }

  /**
   * Applies events until `stop`, or until the client is closed. It outlasts outages, and retries an event for which the handler
   * fails. It rejects only with what no retry can cure, such as WRONGPOS or `IncompleteHistory`.
   */
  run(): Promise<void> {
    if (this.#running) throw new Error(`the read model ${this.#model.checkpoint.name} is already running: call start or run once`);
    const runner = new Runner(this.#model);
    const done = runner.run().finally(() => {
      this.#running = undefined;
    });
    this.#running = { runner, done };
    this.#lastRun = done;
    return done;
  }

  /** Calls `run` in the background, and logs the error that ends it. */
  start(): this {
    this.run().catch((e) => process.emitWarning(`the read model ${this.#model.checkpoint.name} has stopped: ${String(e)}`, 'SierraDBWarning'));
    return this;
  }

  /** Settles when the run of `start` has stopped, with the error that has ended it. */
  done(): Promise<void> {
    return this.#lastRun ?? Promise.reject(new Error(`the read model ${this.#model.checkpoint.name} was not started`));
  }

  /** Ends `run` after its batch, and waits for that. So a handler must not await it. */
  async stop(): Promise<void> {
    this.#running?.runner.stop();
    await this.#running?.done.catch(() => {}); // the caller of `run` gets the error
  }

  /** Applies the events that are there, and returns. It gives up after three tries, with STUCK if the handler fails. */
  async catchUp(): Promise<void> {
    await new Runner(this.#model, await new Backlog(this.#model).readEnds()).run();
  }

  /**
   * Returns once the tables have each selected event that was acknowledged before this call, whichever process applies it.
   * After `timeout`, it throws BEHIND with the first missing event, and the model's failure.
   * A process that does not run the model learns of the model's failure from SierraDB, if it logs in as the same user,
   * and waits for at least half a second.
   *
   * Inside an SQL transaction, use the isolation level READ COMMITTED. At a higher level, the transaction may keep
   * seeing the tables as they were before the wait.
   */
  async wait(timeout: Duration | number = { seconds: 10 }, options: Waiting = {}): Promise<void> {
    checkOptions('wait', options, ['stream', 'partitionKey']);
    if (options.partitionKey && options.stream === undefined) throw new TypeError('partitionKey goes with a stream');
    const limit = Math.min(millisecondsOf('timeout', timeout), 2 ** 31 - 1);
    let backlog: Backlog | undefined;
    let committed = ''; // by this process, since the call began
    let isOver = false;
    const seen: Seen = {};
    const poll = async () => {
      backlog = await this.#measure(options);
      if (backlog.isReachedBy(committed)) return;
      // A runner of this process ends the wait, so polls are only for the case that it fails.
      const first = this.#model.isLeading && backlog.isExact ? longestPoll / 2 : 2;
      for (let pause = first; backlog.first && !isOver; pause = Math.min(2 * pause, longestPoll)) {
        await this.#model.probes.pause(pause);
        if (!isOver) await this.#look(backlog, seen, pause > longestPoll / 2);
      }
    };
    let timer: NodeJS.Timeout | undefined;
    let listener: (position: string) => void;
    try {
      await new Promise<void>((resolve, reject) => {
        timer = setTimeout(() => reject(this.#behind(backlog?.first, seen.reported)), limit);
        listener = (position) => {
          committed = position;
          if (backlog?.isReachedBy(position)) resolve();
        };
        this.#model.listeners.add(listener);
        poll().then(resolve, reject);
      });
    } finally {
      isOver = true;
      clearTimeout(timer);
      this.#model.listeners.delete(listener!);
    }
  }

  /** Reads the checkpoint, and notes what the model still lacks. */
  #look(lacking: Backlog, seen: Seen, isLong: boolean): Promise<void> {
    return this.#model.fromCheckpoint(lacking.partitions, async (position) => {
      if (position !== seen.position) seen.reported = undefined;
      else if (isLong && !this.#model.failure) seen.reported ??= await reportedFailure(this.#model);
      seen.position = position;
      if (lacking.isReachedBy(position)) lacking.first = undefined;
      // The events may be deleted, or a trim may have stopped the model anywhere in its next batch.
      else if (isLong) await lacking.search(position, lacking.allowsDeleted ? 1 : batchSize);
      else if (!lacking.isExact) await lacking.search(position);
    });
  }

  /**
   * Moves the checkpoint of a stuck model past the transaction that has an event, so the tables lack that whole
   * transaction. Running instances go on within seconds. A rebuild meets the event again, so still correct the handler.
   * It throws INVALIDARG, and changes nothing, unless the model stands directly before that transaction. It also
   * refuses a transaction with the notice of `forget`.
   */
  skip(eventId: string): Promise<void> {
    return skip(this.#model, eventId);
  }

  /**
   * The milliseconds since the `time` of the first missing event, or 0. It works while no instance runs.
   *
   * It goes by the events' timestamps, so imported events with old ones give a very high result, and erased events
   * don't count.
   */
  async lag(): Promise<number> {
    const model = this.#model;
    const backlog = await new Backlog(model).readEnds();
    const counts = (e: Undecoded) => e.name !== ERASED && model.projector.selects(e);
    const count = backlog.allowsDeleted ? 1 : batchSize;
    const missing = await model.fromCheckpoint('*', (position) => backlog.search(position, count, counts));
    return missing ? Math.max(Date.now() - missing.time.getTime(), 1) : 0;
  }

  async #measure({ stream, partitionKey }: Waiting): Promise<Backlog> {
    if (stream === undefined || !(await this.#exists(stream, { partitionKey }))) return (await this.#measureShared()).copy();
    const key = partitionKey ? canonical(partitionKey) : keyOf(stream);
    return new Backlog(this.#model, `${key},${key}`).measure(); // of a list, the server returns positions
  }

  async #exists(stream: string, key: Keyed): Promise<boolean> {
    try {
      return (await this.#model.probes.ask<number | null>(['ESVER', stream, ...keyed(key)])) !== null;
    } catch (e) {
      if (e instanceof SierraError && e.code === 'WRONGKEY') return false;
      throw e;
    }
  }

  /** One probe serves all calls that began before it. */
  async #measureShared(): Promise<Backlog> {
    const earlier = this.#latestProbe; // may have missed an event that was acknowledged before this call
    await earlier;
    if (this.#latestProbe !== earlier) return (await this.#latestProbe) ?? new Backlog(this.#model).measure();
    const own = new Backlog(this.#model).measure();
    this.#latestProbe = new Promise((resolve) => {
      const timer = setTimeout(() => resolve(undefined), longestShare);
      own.finally(() => clearTimeout(timer)).then(resolve, () => resolve(undefined));
    });
    return own;
  }

  #behind(missing: Undecoded | undefined, reported: string | undefined): SierraError {
    const { checkpoint, failure = reported ?? 'check that an instance runs, and read its log' } = this.#model;
    if (checkpoint.database.isStalled?.()) return new SierraError(`BEHIND the read model ${checkpoint.name} is held up, because ${poolRemedy}`);
    const state = missing ? `still lacks ${described(missing)}: ${failure}` : 'may lack events: SierraDB or its database has not answered in time';
    return new SierraError(`BEHIND the read model ${checkpoint.name} ${state}`);
  }
}
