/**
 * How a runner tells the server why its read model fails, and how other processes get that. A report only explains, so
 * a failure to send or to get one is no error.
 */
import type { Connection } from './connection.js';
import { SierraError } from './errors.js';
import { described, undecoded, type Stored, type Undecoded } from './event.js';
import type { ModelState } from './model-state.js';

const repeatOk = 60_000; // a node may have missed a report, or another instance may have failed since
const timeout = 1000;
const errorMax = 512; // characters; a node keeps as many bytes
const stops = ['INCOMPLETE', 'WRONGPOS', 'INCONSISTENT']; // other errors may concern only one instance

export class Reporter {
  #nextOk = 0;

  /** `own` has the model's name. */
  constructor(readonly own: Connection) {}

  async progress(): Promise<void> {
    if (performance.now() < this.#nextOk) return;
    this.#nextOk = performance.now() + repeatOk;
    await this.#send('OK');
  }

  stuck(failed: Undecoded, summary: string): Promise<void> {
    return this.#send('STUCK', failed.id, summary.slice(0, errorMax));
  }

  async failure(error: unknown): Promise<void> {
    if (error instanceof SierraError && stops.includes(error.code)) await this.#send(error.code);
  }

  async #send(...words: string[]): Promise<void> {
    await Promise.race([this.own.ask(['CLIENT', 'REPORT', ...words]), this.own.pause(timeout)]).catch(() => {});
  }
}

type Report = Record<'code' | 'advice', Buffer | string> & Record<'event_id' | 'error', Buffer | string | null>;

/** What an instance of a read model has reported, in the words of its own error. */
export async function reportedFailure({ probes, checkpoint: { name } }: ModelState): Promise<string | undefined> {
  const report = await probes.ask<Report | null>(['CLIENT', 'REPORTED', name]).catch(() => null);
  if (!report) return undefined;
  const [subject, advice] = [`${String(report.code)} the read model ${name}`, String(report.advice)];
  if (!report.event_id) return `${subject} has stopped. ${advice}`;
  const id = String(report.event_id);
  const found = await probes.ask<Stored | null>(['EGET', id]).catch(() => null);
  const failed = found ? described(undecoded(found)) : `the event ${id}`;
  return `${subject} can't apply the transaction of ${failed}: ${String(report.error ?? '')}. ${advice}`;
}
