import { millisecondsOf, type Duration } from './duration.js';
import { SierraError } from './errors.js';
import type { Undecoded } from './event.js';
import { ERASED } from './forget.js';
import { described, type ModelState } from './model-state.js';
import { Runner } from './runner.js';
import { clearTimeout, setTimeout } from './timers.js';

/**
 * Tables that a handler derives from events. Any number of processes may run it, and each event takes effect once. Get it from
 * `SierraDB.readModel`.
 */
export class ReadModel {
  readonly #model: ModelState;
  #running: { runner: Runner; done: Promise<void> } | undefined;

  constructor(model: ModelState) {
    this.#model = model;
  }

  /**
   * Applies events until `stop`, or until the client is closed. It outlasts outages, and retries an event for which the handler
   * fails. It rejects only with what no retry can cure, such as WRONGPOS.
   */
  run(): Promise<void> {
    if (this.#running) throw new Error(`the read model ${this.#model.checkpoint.name} is already running: call start or run once`);
    const runner = new Runner(this.#model);
    const done = runner.run().finally(() => {
      this.#running = undefined;
    });
    this.#running = { runner, done };
    return done;
  }

  /** Calls `run` in the background, and logs the error that ends it. */
  start(): this {
    this.run().catch((e) => process.emitWarning(`the read model ${this.#model.checkpoint.name} has stopped: ${String(e)}`, 'SierraDBWarning'));
    return this;
  }

  /** Ends `run` after its batch, and waits for that. So a handler must not await it. */
  async stop(): Promise<void> {
    this.#running?.runner.stop();
    await this.#running?.done.catch(() => {}); // the caller of `run` gets the error
  }

  /** Applies the events that are there, and returns. It gives up after three tries, with STUCK if the handler fails. */
  async catchUp(): Promise<void> {
    await new Runner(this.#model, await this.#model.ends()).run();
  }

  /**
   * Returns once the tables have each selected event that was acknowledged before this call, whichever process applies it.
   * After `timeout`, it throws BEHIND with the first missing event.
   */
  async wait(timeout: Duration = { seconds: 10 }): Promise<void> {
    const limit = Math.min(millisecondsOf('timeout', timeout), 2 ** 31 - 1);
    let missing: Undecoded | undefined;
    let isLate = false;
    const poll = async () => {
      const ends = await this.#model.ends();
      for (let pause = 2; !isLate; pause = Math.min(2 * pause, 200)) {
        missing = await this.#model.firstMissing(ends);
        if (!missing) return;
        await this.#model.probes.pause(pause);
      }
    };
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => {
        isLate = true;
        reject(this.#behind(missing));
      }, limit);
      poll().finally(() => clearTimeout(timer)).then(resolve, reject);
    });
  }

  /** The milliseconds since the `time` of the first missing event, or 0. It works while no instance runs. */
  async lag(): Promise<number> {
    const model = this.#model;
    const missing = await model.firstMissing(await model.ends(), (e) => e.name !== ERASED && model.projector.selects(e));
    return missing ? Math.max(Date.now() - missing.time.getTime(), 1) : 0;
  }

  #behind(missing: Undecoded | undefined): SierraError {
    const { checkpoint, failure = 'check that an instance runs, and read its log' } = this.#model;
    const state = missing ? `still lacks ${described(missing)}: ${failure}` : 'may lack events: SierraDB or its database has not answered in time';
    return new SierraError(`BEHIND the read model ${checkpoint.name} ${state}`);
  }
}
