import { kindOf } from './options.js';

/** A length of time, as in `{ days: 30 }`. The fields are added up. A `Temporal.Duration` without months and years fits. */
export type Duration = { readonly [Unit in keyof typeof units]?: number | undefined };

const units = { weeks: 604_800_000, days: 86_400_000, hours: 3_600_000, minutes: 60_000, seconds: 1000, milliseconds: 1 };

/** Refuses a number, which has no unit. `name` is that of the duration in errors. */
export function millisecondsOf(name: string, duration: Duration | number | undefined): number {
  const expected = `${name} needs a unit, as in { days: 30 }: it takes { ${Object.keys(units).join(', ')} }`;
  if (typeof duration !== 'object' || duration === null) throw new TypeError(`${expected}, got ${kindOf(duration)}`);
  // The fields of a Temporal.Duration are not its own, and a part that is left out would shorten the duration.
  const fields = duration as Record<string, unknown>;
  const unknown = Object.keys(duration).find((unit) => !Object.hasOwn(units, unit)) ?? ['years', 'months'].find((unit) => fields[unit]);
  if (unknown !== undefined) throw new TypeError(`${expected}, but has ${unknown}`);
  let total = 0;
  for (const [unit, milliseconds] of Object.entries(units)) {
    const count = fields[unit] ?? 0;
    if (typeof count !== 'number' || !Number.isFinite(count) || count < 0) throw new TypeError(`${name}.${unit} must be a number that is not negative`);
    total += count * milliseconds;
  }
  if (total === 0) throw new TypeError(`${expected}, but has none above 0`);
  return Math.round(total);
}
