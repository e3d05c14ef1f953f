/** How a handler ends, other than by returning or failing. */
import { brand } from './brand.js';
import { signedMillisecondsOf, type Duration } from './duration.js';
import { asOwn } from './errors.js';
import { isStrict, type Strictness } from './mistakes.js';
import { checkFlag, checkOptions } from './options.js';

/** Thrown or returned by a handler, it parks the event without further tries. Its message is the reason. */
export class Park extends Error {
  override name = 'Park';
}

const timeMin = 1e11; // a time before 1973 is a duration, or counts seconds

/**
 * Thrown or returned by a handler, it has the event delivered again later, and uses no try. The later events of its stream wait,
 * too. The wait may end early, and ends after 24 days, so a handler that depends on the time checks it and says `Later` again.
 * It serves a few irregular waits: for timeouts, create a group with `after`.
 *
 * With `group: true`, as during the outage of a provider, the whole group is paused until then, and the worker releases
 * all its jobs. If the server refuses the pause, only this event waits.
 */
export class Later extends Error {
  override name = 'Later';
  readonly time: Date;
  readonly group: boolean;

  /** `when` is a Date, milliseconds since 1970, or a duration from now such as `{ seconds: 30 }`. */
  constructor(when: Date | number | Duration, options: { group?: boolean | undefined } = {}) {
    checkOptions('Later', options, ['group']);
    checkFlag('group', options.group);
    const isTime = when instanceof Date || typeof when === 'number';
    const time = new Date(isTime ? when : Date.now() + signedMillisecondsOf('Later', when));
    if (isTime && !(time.getTime() >= timeMin)) {
      throw new TypeError(`Later takes a Date, milliseconds since 1970 or a duration such as { seconds: 30 }, got ${String(when)}`);
    }
    super(`the handler waits until ${time.toISOString()}`);
    this.time = time;
    this.group = options.group ?? false;
  }
}

brand({ Park, Later });

/** A handler has returned what the worker does not act on. The message is the reason. */
export class WrongResult extends TypeError {}

/** Throws an error that a handler has returned, and refuses a result that looks as if the worker would act on it. */
export function checkResult(result: unknown, call: Strictness): void {
  if (result instanceof Error) throw result;
  if (!isStrict(call) || result === undefined) return;
  const wrong = (text: string) => asOwn(new WrongResult(`${text}. If that is meant, give work { strict: false }`));
  if (result === false) throw wrong('the handler has returned false: throw an error to fail, or else return nothing');
  if ([result].flat().some(looksLikeNewEvent)) {
    throw wrong('the handler has returned events, which are not appended: call db.once(job).commit(events)');
  }
}

const looksLikeNewEvent = (value: unknown): boolean =>
  typeof value === 'object' && value !== null && 'stream' in value && 'name' in value && !('rawMetadata' in value);
