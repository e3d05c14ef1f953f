import { SierraError } from './errors.js';
import { checkFlag } from './options.js';

/** A call refuses what is nearly always a mistake. With `strict: false`, it takes that as intended. */
export type Strictness = { strict?: boolean | undefined };

const causesMax = 100;

/** Refuses what is probably a mistake of the program, unless the call says that it is intended. */
export function refuse(text: string, call: Strictness = {}): void {
  if (isStrict(call)) throw new SierraError(`INVALIDARG STRICT: ${text}`);
}

/** What a client remembers in order to notice mistakes, and its log of hints. */
export class Mistakes {
  /** The stream or key of recent requests, by the id of their first event. */
  readonly requests = new Map<string, string>();
  /** The fingerprint of the aggregate that has first used a revision, for recent streams. */
  readonly revisions = new Map<string, string>();
  /** The revisions with those fields of the initial state that their events are known to remove. */
  readonly removedFields = new Set<string>();
  /** The source of the handler that has run under the name of each read model. */
  readonly modelHandlers = new Map<string, string>();
  readonly #logged = new Set<string>();

  constructor(readonly logErrorTexts = false) {}

  /** `warn` for what correct programs do, too, unless the call says that it is intended. */
  hint(text: string, call: Strictness): void {
    if (isStrict(call)) this.warn(text);
  }

  /** Logs a text once for each cause. The cause ends at the first semicolon, and has no data of the program. */
  warn(text: string): void {
    const cause = text.split(';', 1)[0]!;
    if (this.#logged.has(cause) || this.#logged.size === causesMax) return;
    this.#logged.add(cause);
    process.emitWarning(text, 'SierraDBWarning');
  }
}

export function isStrict(call: Strictness): boolean {
  checkFlag('strict', call?.strict);
  return call?.strict ?? true;
}
