/** Event types. clients/cases/event-types.json specifies their rules, which all clients share. */
import { checkCodec, json, roundTrip, type Codec } from './codec.js';
import { Unreadable } from './errors.js';
import type { Event, New, Options } from './event.js';
import { FORGOTTEN } from './forget.js';
import { checkCallback, checkOptions, kindOf, texts } from './options.js';
import { rereader } from './reread.js';
import { isSchema, schemaIn } from './schema.js';
import { UnknownFields } from './unknown-fields.js';
import { upcasterCheck } from './upcaster-check.js';

/** A stored event whose `data` has the present schema of its type. */
export type Typed<T> = Omit<Event, 'data'> & { data: T };

/** The name of some events, and how their data is written and read. Get it from `eventType`. */
export type EventType<T> = {
  readonly name: string;
  /** An event to append. It throws if the data would not come back equal. The `tags` of the options join those of the type. */
  readonly new: (stream: string, data: T, options?: Options) => New;
  /** The data of a stored event. It throws `Unreadable` for another name, an unknown schema, or data that does not fit. */
  readonly read: (e: Event) => T;
};

export type EventTypeOptions<T> = {
  /** The schema that the program writes, 1 by default. Raise it when stored data no longer fits the codec, or changes its meaning. */
  schema?: number | undefined;
  /** By schema, the functions that turn its parsed JSON into the present data. They must have no effects: further calls find the fields that they drop. */
  // eslint-disable-next-line @typescript-eslint/no-explicit-any -- the parameter of an upcaster may have the type of its schema
  upcasters?: Record<number, (json: any) => T> | undefined;
  /** The tags of a new event. Stored events keep those that they have. */
  tags?: ((data: T) => readonly string[]) | undefined;
  /** The stored fields, at any depth, that the codec drops on purpose. Any other field that it drops gets one warning. */
  unread?: readonly string[] | undefined;
};

/** `NoInfer`, which TypeScript lacks before 5.4. The codec alone determines the type, so that the compiler checks the upcasters. */
type Uninferred<T> = [T][T extends unknown ? 0 : never];

/** Declares a type of events, as in `eventType('Paid', z.object({ cents: z.int() }))`. */
export function eventType<T>(name: string, codec: Codec<T>, options: EventTypeOptions<Uninferred<T>> = {}): EventType<T> {
  if (typeof name !== 'string' || name === '') throw new TypeError(`eventType takes the name of the events first, got ${kindOf(name)}`);
  checkCodec(`the codec of ${name}`, codec);
  checkOptions(true, 'eventType', options, ['schema', 'upcasters', 'tags', 'unread']);
  const { schema = 1, tags } = options;
  if (!isSchema(schema)) throw new TypeError(`the schema of ${name} must be a whole number from 1 on`);
  checkCallback('tags', tags);
  const unknown = new UnknownFields(name, codec, texts('unread', options.unread));
  const upcasters = upcastersOf<T>(name, schema, options.upcasters ?? {}, unknown);
  const reread = rereader(codec, unknown);
  return {
    name,
    new(stream, data, more = {}) {
      const all = [...texts(`the tags of ${name}`, tags?.(data)), ...texts('tags', more.tags)];
      return { ...more, stream, name, schema, data: encode(name, codec, data), ...(all.length > 0 && { tags: [...new Set(all)] }) };
    },
    read(e) {
      if (e.name !== name) throw new Unreadable(e, `is no ${name}`);
      const stored = schemaIn(e.metadata);
      const upcast = stored === schema ? undefined : upcasters.get(stored);
      if (stored !== schema && !upcast) {
        throw new Unreadable(e, isSchema(stored) ? `has the unknown schema ${stored}: add an upcaster` : 'has a schema that is no whole number from 1 on');
      }
      const data: unknown = e.data ?? {};
      if (Buffer.isBuffer(data)) throw new Unreadable(e, 'has a payload that is no JSON');
      try {
        // An upcaster that reads a missing field gives NaN or undefined, and only the codec notices that.
        const decode = (json: unknown) => (upcast ? roundTrip(codec, upcast(json), 'the result of the upcaster').decoded : codec.decode(json));
        const decoded = decode(data);
        if (!upcast) unknown.check(data, decoded);
        reread(e.payload, data, decoded, decode, upcast && stored);
        return decoded;
      } catch (cause) {
        const remedy = upcast ? `let the upcaster of schema ${String(stored)} return exactly the present fields`
          : 'correct the codec, or raise the schema and add an upcaster, which must keep a new field where stored events already have it';
        throw new Unreadable(e, `has data that does not fit its type: ${remedy}`, cause);
      }
    },
  };
}

function upcastersOf<T>(name: string, own: number, given: Record<number, (json: unknown) => T>, unknown: UnknownFields<T>): Map<unknown, (json: unknown) => T> {
  const upcasters = new Map<unknown, (json: unknown) => T>();
  for (const [key, upcast] of Object.entries(given)) {
    if (!isSchema(Number(key))) throw new TypeError(`the upcasters of ${name} must have schemas as their keys, as in { 1: (old) => ... }`);
    if (Number(key) === own) throw new TypeError(`${name} has an upcaster for its own schema ${own}: raise schema`);
    checkCallback(`the upcaster of schema ${key}`, upcast ?? false);
    const dropped = upcasterCheck(upcast);
    upcasters.set(Number(key), (stored) => {
      unknown.warn(dropped(stored));
      return upcast(stored);
    });
  }
  return upcasters;
}

/** A handler's error becomes the reason that a group stores, so only the cause may quote the data. */
function encode<T>(name: string, codec: Codec<T>, data: T): unknown {
  try {
    const { encoded } = roundTrip(codec, data, 'data');
    if (encoded === null) throw new TypeError('data is null, which a reader takes for {}');
    return encoded;
  } catch (cause) {
    throw new TypeError(`the data of a new ${name} does not fit its codec, or would come back changed: the cause has the details`, { cause });
  }
}

/** The type of the notice that `forget` appends. */
export const Forgotten = eventType(FORGOTTEN, json<Record<string, never>>());
