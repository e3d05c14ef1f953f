import { kindOf } from './options.js';

/**
 * A length of time, as in `{ days: 30 }`, which every option for one takes. The fields are added up. A
 * `Temporal.Duration` without months and years fits.
 */
export type Duration = { readonly [Unit in keyof typeof units]?: number | undefined };

const units = { weeks: 604_800_000, days: 86_400_000, hours: 3_600_000, minutes: 60_000, seconds: 1000, milliseconds: 1 };

/**
 * For a time limit or a pause, which may also be a number of milliseconds. A wrong unit there deletes nothing, and
 * fires no timeout. `name` is that of the duration in errors.
 */
export function millisecondsOf(name: string, duration: Duration | number): number {
  const milliseconds = typeof duration === 'number' ? duration : signedMillisecondsOf(name, duration);
  if (!(milliseconds >= 0)) throw new TypeError(`${name} must be a duration that is not negative, as { seconds: 30 }`);
  return milliseconds;
}

/** Refuses a number, which has no unit, and a duration that is not positive. */
export function positiveMillisecondsOf(name: string, duration: Duration | undefined): number {
  const parts = partsOf(name, duration);
  const negative = parts.find((part) => part.milliseconds < 0);
  if (negative) throw new TypeError(`${name}.${negative.unit} must be a number that is not negative`);
  if (parts.every((part) => part.milliseconds === 0)) throw new TypeError(`${expectedOf(name)}, but has none above 0`);
  return sumOf(parts);
}

/** For a duration that may be zero or negative, such as the time that is left until a deadline. */
export function signedMillisecondsOf(name: string, duration: Duration): number {
  const parts = partsOf(name, duration);
  if (parts.length === 0) throw new TypeError(`${expectedOf(name)}, but has none`);
  return sumOf(parts);
}

type Part = { unit: string; milliseconds: number };

const expectedOf = (name: string): string => `${name} needs a unit, as in { days: 30 }: it takes { ${Object.keys(units).join(', ')} }`;

const sumOf = (parts: Part[]): number => Math.round(parts.reduce((total, part) => total + part.milliseconds, 0));

function partsOf(name: string, duration: Duration | number | undefined): Part[] {
  if (typeof duration !== 'object' || duration === null) throw new TypeError(`${expectedOf(name)}, got ${kindOf(duration)}`);
  // The fields of a Temporal.Duration are not its own, and a part that is left out would shorten the duration.
  const fields = duration as Record<string, unknown>;
  const unknown = Object.keys(duration).find((unit) => !Object.hasOwn(units, unit)) ?? ['years', 'months'].find((unit) => fields[unit]);
  if (unknown !== undefined) throw new TypeError(`${expectedOf(name)}, but has ${unknown}`);
  return Object.entries(units).flatMap(([unit, milliseconds]) => {
    const count = fields[unit];
    if (count === undefined || count === null) return [];
    if (typeof count !== 'number' || !Number.isFinite(count)) throw new TypeError(`${name}.${unit} must be a number that is finite`);
    return [{ unit, milliseconds: count * milliseconds }];
  });
}
