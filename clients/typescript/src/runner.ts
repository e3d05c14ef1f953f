/** One instance of a read model. docs/decisions/0277 explains the algorithm. */
import { batchSize, type Backlog } from './backlog.js';
import type { Checked } from './changed-filter.js';
import { RunCheckpoint } from './checkpoint.js';
import type { Connection } from './connection.js';
import { mustBlock } from './database.js';
import { summaryOf } from './error-text.js';
import { IncompleteHistory, SierraError, Silence } from './errors.js';
import { described, type Undecoded } from './event.js';
import { FailureLog, textOf } from './failure-log.js';
import type { ModelState } from './model-state.js';
import { digestOf, splitCheckpoint } from './position.js';
import { Reporter } from './report.js';
import { maySkip } from './skip.js';

const block = 1000; // less than a standby waits, since a read that skips events moves the checkpoint only then
const [lookEvery, looksMax] = [500, 3]; // a standby takes over once the checkpoint has stood still for so many looks
const triesUntilEnd = 3;
const finalCodes = ['WRONGPOS', 'INCOMPLETE', 'INCONSISTENT', 'INVALIDARG', 'SYNTAX', 'NOPERM', 'NOAUTH', 'WRONGPASS'];

export class Runner {
  readonly #model: ModelState;
  readonly #checkpoint: RunCheckpoint;
  readonly #goal: Backlog | undefined;
  readonly #log: FailureLog;
  #own: Connection | undefined;
  #at: Checked = { stored: '', position: '', types: [] }; // the checkpoint, as this instance has last seen it
  #failures = 0; // since the last progress
  #stopping = false;

  /** With a `goal`, the runner ends when the model has caught up. */
  constructor(model: ModelState, goal?: Backlog) {
    this.#model = model;
    this.#checkpoint = new RunCheckpoint(model.checkpoint);
    this.#goal = goal;
    this.#log = new FailureLog(model.checkpoint.name, model.probes.mistakes.logErrorTexts);
  }

  async run(): Promise<void> {
    this.#model.projector.checkName(this.#model.checkpoint.name);
    let caughtUp: boolean;
    do {
      caughtUp = await this.#model.connect((own) => this.#takeTurn(own)); // throws once the client is closed
    } while (!caughtUp && (this.#goal || !this.#hasEnded()));
  }

  stop(): void {
    this.#stopping = true;
    this.#own?.close(new Error('the read model was stopped'));
  }

  #hasEnded(): boolean {
    return this.#stopping || this.#model.probes.closed;
  }

  /** Applies events for as long as it can, and then waits until another try makes sense. It says whether the goal is reached. */
  async #takeTurn(own: Connection): Promise<boolean> {
    this.#own = own;
    own.logsOutages = !this.#goal;
    own.hasWaited = this.#failures > 0 && this.#log.wasOutage;
    const reporter = new Reporter(own);
    try {
      if (await this.#follow(own, reporter).catch((e: unknown) => this.#unlessPassed(e))) return true;
      own.close(new Error('another instance is faster')); // the node would report an idle connection as a stuck reader
      return await this.#standBy().catch((e: unknown) => this.#unlessPassed(e));
    } catch (e) {
      await reporter.failure(e);
      if (!this.#hasEnded()) await (own.closed ? this.#model.probes : own).pause(this.#delayAfter(e));
      return false;
    } finally {
      this.#model.isLeading = false;
    }
  }

  /** Throws an error again, unless it is about trimmed events that another instance may have applied. */
  async #unlessPassed(error: unknown): Promise<false> {
    if (!(error instanceof IncompleteHistory)) throw error;
    await this.#checkpoint.awaitLock(this.#at.stored);
    if ((await this.#checkpoint.load()) === this.#at.stored) throw error;
    return false;
  }

  async #follow(own: Connection, reporter: Reporter): Promise<boolean> {
    this.#at = await this.#model.filterCheck.check(await this.#checkpoint.load(), own); // which `stop` closes
    const { filter, allowDeleted } = this.#model.projector;
    const options = [...filter, 'COUNT', batchSize, 'BLOCK', this.#goal ? 1 : block];
    let { position } = this.#at;
    let held: Undecoded[] = []; // the events of a transaction that may go on in the next page
    for (;;) {
      const page = await this.#model.read(own, '*', position, options, allowDeleted);
      const events = held.concat(page.events);
      position = page.position;
      held = page.more ? events.splice(startOfTransaction(events, events.length - 1)) : [];
      const to = held.length > 0 ? events.at(-1)?.position : position;
      const won = !to || (await this.#commit(events, to, reporter));
      if (to) await reporter.progress();
      this.#checkpoint.writes.report(this.#model.checkpoint.name);
      if (!won) return false;
      if (this.#goal && !page.more) return true;
      if (this.#goal?.mayEndBefore(position) && !(await this.#goal.search(this.#at.position))) return true;
    }
  }

  /** Returns false if the checkpoint was elsewhere. It halves a batch that fails, down to one transaction. */
  async #commit(events: Undecoded[], position: string, reporter: Reporter): Promise<boolean> {
    const { filterCheck, projector } = this.#model;
    const [at, to] = [this.#at.stored, filterCheck.after(this.#at, events, position)];
    const progress: { last?: Undecoded } = {};
    const { writes } = this.#checkpoint;
    const watched = writes.isActive ? events.filter(projector.selects).length : 0;
    try {
      const won = to.stored === at
        ? (await this.#checkpoint.load()) === at // the database may have lost commits, in a failover or a restore
        : await this.#checkpoint.swap(at, to.stored, (session) => projector.apply(session, events, progress), watched);
      if (won) this.#logBeginning(at, to.stored);
      if (won) this.#model.listeners.forEach((listener) => listener(to.position));
      this.#model.isLeading = won;
      this.#at = to;
      this.#failures = 0;
      this.#model.failure = undefined;
      return won;
    } catch (e) {
      if (e instanceof SierraError && e.message.endsWith(mustBlock)) throw e; // each try would write outside its transaction
      if (e instanceof SierraError && e.code === 'INCONSISTENT') throw e;
      if (progress.last) writes.hasRetried = true;
      if (e instanceof Silence) throw e; // no event is to blame
      if ((await this.#checkpoint.load()) !== at) return false; // a conflict, or a commit whose reply was lost
      if (!progress.last) throw e;
      const cut = startOfTransaction(events, events.length >> 1) || startOfTransaction(events, events.length - 1);
      if (cut > 0) {
        const won = await this.#commit(events.slice(0, cut), events[cut - 1]!.position, reporter);
        return won && this.#commit(events.slice(cut), position, reporter);
      }
      const summary = summaryOf(e, false, `while applying ${progress.last.name}`);
      await reporter.stuck(progress.last, summary);
      throw Object.assign(new SierraError(this.#stuckText(events, progress.last, summary)), { cause: e });
    }
  }

  #stuckText(transaction: Undecoded[], failed: Undecoded, summary: string): string {
    const { checkpoint, filterCheck } = this.#model;
    const text = `STUCK the read model ${checkpoint.name} can't apply the transaction of ${described(failed)}: ` +
      `${summary}\nCorrect this reader and deploy it. Only as a last resort, correct the event by replacing ` +
      'it: see "Correct a wrong event" in docs/guides/changes.md';
    if (!maySkip(transaction)) return text;
    // The position of the page would change with other appends, and the log would then have a line for each try.
    const to = filterCheck.after(this.#at, transaction, transaction.at(-1)!.position);
    return `${text}\nTo go on without this transaction, which a rebuild meets again, call skip, or run:\n` +
      this.#checkpoint.statement(this.#at.stored, to.stored);
  }

  /** Reports a first batch that is wrong for tables with older rows. */
  #logBeginning(at: string, to: string): void {
    const log = (text: string) => process.emitWarning(`the read model ${this.#model.checkpoint.name} ${text}`, 'SierraDBWarning');
    if (!at) log('has no checkpoint, and starts from the first event');
    else if (!hasFilter(at) && hasFilter(to)) log('continues with a new filter, and keeps the rows of earlier events');
  }

  /** Waits while another instance moves the checkpoint, and says whether that one has reached the goal. */
  async #standBy(): Promise<boolean> {
    for (let seen = this.#at.stored, looks = 0; !this.#hasEnded(); looks++) {
      const at = await this.#checkpoint.load();
      if (this.#goal && !(await this.#goal.search((await this.#model.filterCheck.check(at)).position))) return true;
      if (at !== seen) looks = 0;
      if (looks > looksMax) break;
      seen = at;
      if (looks === looksMax) await this.#checkpoint.awaitLock(at); // the other instance may only be slow
      else await this.#model.probes.pause(lookEvery);
    }
    return false;
  }

  /** Logs a failure and returns the milliseconds until the next try, or throws the error if there is none. */
  #delayAfter(error: unknown): number {
    this.#model.failure = textOf(error);
    this.#failures++;
    if (this.#failures === triesUntilEnd) this.#checkpoint.writes.report(this.#model.checkpoint.name); // a model that stays stuck completes no batch
    if ((error instanceof SierraError && finalCodes.includes(error.code)) || (this.#goal && this.#failures === triesUntilEnd)) throw error;
    this.#log.note(error, this.#failures);
    return Math.min(50 * 2 ** this.#failures, 2000);
  }
}

const hasFilter = (stored: string): boolean => digestOf(splitCheckpoint(stored).position) !== '';

function startOfTransaction(events: Undecoded[], i: number): number {
  while (i > 0 && events[i - 1]!.transaction === events[i]!.transaction) i--;
  return i;
}
