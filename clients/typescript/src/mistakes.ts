import { SierraError } from './errors.js';
import { checkFlag } from './options.js';

/**
 * Overrides the client's option `strict` for one call. With `false`, the call is taken as intended, and nothing is logged.
 */
export type Strictness = { strict?: boolean | undefined };

const causesMax = 100;

/** Reports what is probably a mistake of the program, but may be intended. Each client has one. */
export class Mistakes {
  /** The stream or key of recent requests, by the id of their first event. */
  readonly requests = new Map<string, string>();
  /** The fingerprint of the aggregate that has first used a revision, for recent streams. */
  readonly revisions = new Map<string, string>();
  /** The revisions with those fields of the initial state that their events are known to remove. */
  readonly removedFields = new Set<string>();
  /** The handler that has last run under the name of each read model. */
  readonly modelHandlers = new Map<string, unknown>();
  readonly #logged = new Set<string>();

  constructor(readonly strict: boolean) {}

  /** Throws in a strict client, and otherwise warns. The options of the call may override that. */
  report(text: string, call: Strictness = {}): void {
    const strict = strictOf(call);
    if (strict === false) return;
    if (strict ?? this.strict) throw new SierraError(`INVALIDARG STRICT: ${text}`);
    this.warn(text);
  }

  /**
   * `report` for what a correct program may have done on purpose. That only warns, even in a strict client. A
   * newer call `refuses`, even in a client that is not strict.
   */
  doubt(text: string, call: Strictness, refuses = false): void {
    if (strictOf(call) === false) return;
    if (refuses) this.report(text, { strict: true });
    this.warn(text);
  }

  /** Logs a text once for each cause. The cause ends at the first semicolon, and has no data of the program. */
  warn(text: string): void {
    const cause = text.split(';', 1)[0]!;
    if (this.#logged.has(cause) || this.#logged.size === causesMax) return;
    this.#logged.add(cause);
    process.emitWarning(text, 'SierraDBWarning');
  }
}

/** The option `strict`, if it is given. */
export function strictOf(options: Strictness): boolean | undefined {
  checkFlag('strict', options?.strict);
  return options?.strict ?? undefined;
}
