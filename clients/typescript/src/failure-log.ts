/** What the runner of a read model logs about its failed tries. */

const repeatEvery = 30; // tries after which a failure that needs a remedy is logged again
const causesMax = 5;
// The codes of Node.js for a socket, of PostgreSQL for a connection or a shutdown, and of SierraDB for what passes by itself.
const outageCodes = /^(E(?!RR)[A-Z_]+|08...|57P0.|BUSY|UNAVAILABLE|LOADING|NOTLEADER|TIMEOUT)$/;
// node-redis and node-postgres give a lost connection no code.
const outageTexts = /socket|connection (terminated|timeout|error)|client is (closed|offline)/i;

/** The text of an error. For a name with several addresses, Node.js puts that into the parts of an `AggregateError`. */
export const textOf = (error: unknown): string => String(error instanceof AggregateError && !error.message ? error.errors.at(-1) : error);

export class FailureLog {
  #last = ''; // the kind of the failure before

  constructor(readonly model: string) {}

  /** `failures` counts the tries since the last progress. An outage gets one line, however its errors vary. */
  note(error: unknown, failures: number): void {
    const isOut = isOutage(error);
    const kind = isOut ? 'outage' : textOf(error);
    const isNews = failures === 1 || kind !== this.#last || (!isOut && failures % repeatEvery === 1);
    this.#last = kind;
    if (!isNews) return;
    const detail = isOut ? undefined : causesOf(error);
    process.emitWarning(`the read model ${this.model} will try again: ${textOf(error)}`, { type: 'SierraDBWarning', detail });
  }
}

function isOutage(error: unknown): boolean {
  const code = (error as { code?: unknown } | undefined)?.code;
  if (typeof code !== 'string') return outageTexts.test(String(error));
  return outageCodes.test(code);
}

/** The stack of the handler's error, and the texts of its causes: an ORM keeps the database's own error there. */
function causesOf(error: unknown): string | undefined {
  const lines: string[] = [];
  for (let e = causeOf(error); e !== undefined && lines.length < causesMax; e = causeOf(e)) {
    lines.push(lines.length === 0 ? ((e as Error | null)?.stack ?? textOf(e)) : `caused by ${textOf(e)}`);
  }
  return lines.join('\n') || undefined;
}

const causeOf = (error: unknown): unknown => (error as { cause?: unknown } | null | undefined)?.cause;
