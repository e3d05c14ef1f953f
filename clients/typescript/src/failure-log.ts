/** What the runner of a read model logs about its failed tries. */
import { reportOf } from './error-text.js';
import { SierraError } from './errors.js';

const repeatEvery = 30; // tries after which a failure that needs a remedy is logged again
// The codes of Node.js for a socket, of PostgreSQL for a connection or a shutdown, and of SierraDB for what passes by itself.
const outageCodes = /^(E(?!RR)[A-Z_]+|08...|57P0.|BUSY|UNAVAILABLE|LOADING|NOTLEADER|TIMEOUT)$/;
// node-redis and node-postgres give a lost connection no code.
const outageTexts = /socket|connection (terminated|timeout|error)|client is (closed|offline)/i;

/** The text of an error. For a name with several addresses, Node.js puts that into the parts of an `AggregateError`. */
export const textOf = (error: unknown): string => String(error instanceof AggregateError && !error.message ? error.errors.at(-1) : error);

export class FailureLog {
  #last = ''; // the kind of the failure before

  constructor(readonly model: string, readonly logErrorTexts: boolean) {}

  get wasOutage(): boolean {
    return this.#last === 'outage';
  }

  /** `failures` counts the tries since the last progress. An outage gets one line, however its errors vary. */
  note(error: unknown, failures: number): void {
    const isOut = isOutage(error);
    const kind = isOut ? 'outage' : textOf(error);
    const isNews = failures === 1 || kind !== this.#last || (!isOut && failures % repeatEvery === 1);
    this.#last = kind;
    if (!isNews) return;
    // Any other error is one of the runner's own commands and statements, whose text has no data.
    const isStuck = error instanceof SierraError && error.code === 'STUCK';
    const detail = isStuck ? reportOf(error.cause, this.logErrorTexts) : undefined;
    process.emitWarning(`the read model ${this.model} will try again: ${textOf(error)}`, { type: 'SierraDBWarning', detail });
  }
}

function isOutage(error: unknown): boolean {
  const code = (error as { code?: unknown } | undefined)?.code;
  if (typeof code !== 'string') return outageTexts.test(String(error));
  return outageCodes.test(code);
}
