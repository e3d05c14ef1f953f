/** The timers as they were at the import. A test that fakes the timers later must not stop retries, renewals and time limits. */
import timers from 'node:timers';
import promises from 'node:timers/promises';

export const { setTimeout, clearTimeout, setInterval, clearInterval, setImmediate } = timers;
export const sleep = promises.setTimeout;
