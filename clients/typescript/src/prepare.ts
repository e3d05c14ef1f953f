/** Checks and encodes new events when the call is made, because the program may change its objects afterwards. */
import { checkEvent, milliseconds, type Encoded, type Event, type Keyed, type New } from './event.js';
import { refuse, type Mistakes, type Strictness } from './mistakes.js';
import { texts } from './options.js';
import { withMarksOfType } from './schema.js';
import { bytesOf, type OnChange } from './values.js';

/** The key under which a result of `new` has the `read` of its type. All copies of the package share it. */
export const readOfType = Symbol.for('sierradb.readOfType');

/** A new event that shares nothing with the program. */
export type Prepared = Encoded & Keyed & Strictness & { tags: string[]; [readOfType]?: (e: Event) => unknown };

/** Refuses a value of untyped data or of metadata that would not come back as it is. */
export const refuseChange = (call: Strictness): OnChange => (change, place) => {
  refuse(`${place} ${change}; convert it yourself, or declare the event with eventType and a codec. If its readers ` +
    'expect that, pass { strict: false }', call);
};

/** `at` is where errors say that the event is. */
export function prepare(e: New, at: string, call: Strictness = {}): Prepared {
  const onChange = refuseChange({ strict: e.strict ?? call.strict });
  const metadata = e.metadata === undefined ? undefined : bytesOf(e.metadata, `${at}metadata`, onChange);
  const one: Prepared = {
    stream: e.stream,
    name: e.name,
    id: e.id,
    partitionKey: e.partitionKey,
    strict: e.strict,
    time: e.time === undefined || e.time === null ? undefined : milliseconds(e.time),
    // It is rounded up, so that no job comes early.
    due: e.due === undefined || e.due === null ? undefined : milliseconds(e.due, `${at}due`, Math.ceil),
    payload: e.data === undefined ? undefined : bytesOf(e.data, `${at}data`, onChange),
    metadata: withMarksOfType(e, metadata, at),
    tags: texts(`${at}tags`, e.tags),
    [readOfType]: (e as Partial<Prepared>)[readOfType],
  };
  if ('expected' in e) one.expected = e.expected;
  return one;
}

/** The events of a transaction. */
export function prepareAll(mistakes: Mistakes, events: New[], call: Strictness = {}): Prepared[] {
  if (!Array.isArray(events)) {
    throw new TypeError('appendAll takes an array of events: appendAll([{ stream, name, data }])');
  }
  if (events.length === 0) throw new TypeError('appendAll needs at least one event');
  return events.map((e, i) => {
    const at = `events[${i}].`;
    checkEvent(mistakes, 'appendAll', e, at, call);
    return prepare(e, at, call);
  });
}
