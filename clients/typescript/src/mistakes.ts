import { SierraError } from './errors.js';
import { kindOf } from './options.js';

/**
 * Overrides the client's option `strict` for one call. With `false`, the call is taken as intended, and nothing is logged.
 */
export type Strictness = { strict?: boolean | undefined };

const causesMax = 100;

/** Reports what is probably a mistake of the program, but may be intended. Each client has one. */
export class Mistakes {
  readonly #logged = new Set<string>();

  constructor(readonly strict: boolean) {}

  /** Throws in a strict client, and otherwise warns. The options of the call may override that. */
  report(text: string, call: Strictness = {}): void {
    const strict = strictOf(call);
    if (strict === false) return;
    if (strict ?? this.strict) throw new SierraError(`INVALIDARG STRICT: ${text}`);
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

/** The option `strict`, if it is given. A text such as 'false' from the environment would count as true. */
export function strictOf(options: Strictness): boolean | undefined {
  const strict = options?.strict ?? undefined;
  if (strict !== undefined && typeof strict !== 'boolean') throw new TypeError(`strict must be true or false, got ${kindOf(strict)}`);
  return strict;
}
