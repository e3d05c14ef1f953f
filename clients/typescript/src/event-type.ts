/** Event types. clients/cases/event-types.json specifies their rules, which all clients share. */
import { Changed, checkCodec, json, jsonOf, roundTrip, type Codec } from './codec.js';
import type { Excuse } from './difference.js';
import { isOwn, refusal, Unreadable, withCodecError } from './errors.js';
import type { Event, New, Options } from './event.js';
import { FORGOTTEN } from './forget.js';
import { checkCallback, checkOptions, kindOf, texts } from './options.js';
import { readOfType, refuseChange, type Prepared } from './prepare.js';
import { isSchema, isSkippable, schemaIn } from './schema.js';
import { symmetricCopyOf } from './symmetric.js';
import { bytesOf, parse } from './values.js';
import { NotWhole, readWhole, type Upcasting } from './whole-read.js';

/** A stored event whose `data` has the present schema of its type. */
export type Typed<T> = Omit<Event, 'data'> & { data: T };

/** The name of some events, and how their data is written and read. Get it from `eventType`. */
export type EventType<T> = {
  readonly name: string;
  /** An event to append. It throws if the data would not come back equal. The `tags` of the options join those of the type. */
  readonly new: (stream: string, data: T, options?: Options) => New;
  /**
   * The data of a stored event. It throws `Unreadable` for another name, an unknown schema, data that does not fit, a
   * field that the type does not read, or a default that differs between reads. A field whose value is null need not
   * be read.
   */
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
  /** The stored fields, at any depth, that this reader passes over. With '*', it wants only those that it declares. */
  unread?: readonly string[] | '*' | undefined;
  /** The stored fields, at any depth, that change no result. A reader whose type lacks them passes over them. */
  skippable?: readonly string[] | undefined;
  /** The fields of the data, at any depth, that the codec leaves out or changes on purpose. */
  unstored?: readonly string[] | undefined;
};

/** `NoInfer`, which TypeScript lacks before 5.4. The codec alone determines the type, so that the compiler checks the upcasters. */
type Uninferred<T> = [T][T extends unknown ? 0 : never];

/**
 * Declares a type of events, as in `eventType('Paid', z.object({ cents: z.int() }))`.
 *
 * Your own decoder or upcaster reads a field if it asks for it by name. If it only copies the field with the whole
 * object, as `...old` does, its result must depend on the field. The client may call it several times, so it must have
 * no effects.
 *
 * An event is unreadable if a `catch` of the schema would replace a stored value, unless the field is `unread` or
 * skippable. The client can't see a `catch` that takes an argument, one in a schema that only your own code calls, or
 * one between two conversions in a union without a discriminator.
 *
 * The client's checks miss these losses: a default that changes slowly, like today's date, or only when the program
 * starts; a field that your own code looks up, and then discards; and a part that a value's own `equals` does not
 * compare. A test that freezes the clock also hides a default such as `Date.now`. The client also can't tell whether
 * your own codec reads a number as the enum or the time that the writer has meant, so store an enum as its name, and a
 * time as text.
 */
export function eventType<T>(name: string, codec: Codec<T>, options: EventTypeOptions<Uninferred<T>> = {}): EventType<T> {
  if (typeof name !== 'string' || name === '') throw new TypeError(`eventType takes the name of the events first, got ${kindOf(name)}`);
  checkCodec(`the codec of ${name}`, codec);
  checkOptions('eventType', options, ['schema', 'upcasters', 'tags', 'unread', 'skippable', 'unstored']);
  const { schema = 1, tags } = options;
  if (!isSchema(schema)) throw new TypeError(`the schema of ${name} must be a whole number from 1 on`);
  checkCallback('tags', tags);
  const unread = options.unread === '*' ? undefined : texts('unread', options.unread);
  const unstored = texts('unstored', options.unstored);
  const skippable = skippableOf(name, options.skippable);
  const excuse: Excuse = (key, a, b) => unstored.includes(key) || (a ?? b ?? null) === null;
  const upcasters = upcastersOf<T>(name, schema, options.upcasters ?? {}, excuse);

  function read(e: Event): T {
    if (e.name !== name) throw new Unreadable(e, `is no ${name}`);
    const stored = schemaIn(e.metadata);
    const upcasting = stored === schema ? undefined : upcasters.get(stored);
    if (stored !== schema && !upcasting) {
      if (isSchema(stored)) throw new Unreadable(e, `has the unknown schema ${stored}: add an upcaster`);
      throw new Unreadable(e, 'has a schema that is no whole number from 1 on');
    }
    const data: unknown = e.data ?? {};
    if (Buffer.isBuffer(data)) throw new Unreadable(e, 'has a payload that is no JSON');
    const maySkip = (key: string) => (unread?.includes(key) ?? true) || isSkippable(e.metadata, key);
    try {
      return readWhole(codec, data, maySkip, upcasting);
    } catch (error) {
      if (error instanceof NotWhole) throw new Unreadable(e, error.message);
      const remedy = upcasting ? `let the upcaster of schema ${String(stored)} return exactly the present fields`
        : 'correct the codec, or raise the schema and add an upcaster, which must keep a new field where stored ' +
          'events already have it';
      throw new Unreadable(e, `has data that does not fit its type: ${remedy}. ${detailOf(error)}`, error);
    }
  }

  const reencoded = (e: Event) => jsonOf(codec, read(e), 'data');
  const nameOfTags = `the tags of ${name}`;
  return {
    name,
    new(stream, data, more = {}) {
      const all = texts(nameOfTags, tags?.(data)).concat(texts('tags', more.tags));
      const json = symmetricCopyOf(codec, data) ?? encode(name, codec, data, excuse);
      const e: New & Pick<Prepared, typeof readOfType> = { ...more, stream, name, schema, data: json };
      if (skippable.length > 0) e.skippable = skippable;
      e[readOfType] = reencoded;
      // The program may reuse its objects before it appends the event.
      if (all.length > 0 || more.tags) e.tags = [...new Set(all)];
      if (more.time instanceof Date) e.time = new Date(more.time);
      if (more.due instanceof Date) e.due = new Date(more.due);
      if (more.metadata !== undefined) {
        const bytes = bytesOf(more.metadata, 'metadata', refuseChange(more));
        e.metadata = typeof bytes === 'string' ? parse(bytes) : bytes;
      }
      return e;
    },
    read,
  };
}

/** The names in the order of their bytes, as the clients of all languages store them. */
function skippableOf(name: string, given: readonly string[] | undefined): readonly string[] {
  const names = [...new Set(texts('skippable', given))];
  if (names.includes('*')) {
    throw new TypeError(`the skippable fields of ${name} can't be '*', because a later field may matter: list them`);
  }
  return Object.freeze(names.sort((a, b) => Buffer.from(a).compare(Buffer.from(b))));
}

function upcastersOf<T>(
  name: string, own: number, given: Record<number, (json: unknown) => T>, excuse: Excuse,
): Map<unknown, Upcasting<T>> {
  return new Map(Object.entries(given).map(([key, upcast]) => {
    if (!isSchema(Number(key))) {
      throw new TypeError(`the upcasters of ${name} must have schemas as their keys, as in { 1: (old) => ... }`);
    }
    if (Number(key) === own) throw new TypeError(`${name} has an upcaster for its own schema ${own}: raise schema`);
    checkCallback(`the upcaster of schema ${key}`, upcast ?? false);
    return [Number(key), { upcast, excuse }];
  }));
}

/** The text of a codec's error may quote the data. */
const detailOf = (error: unknown): string =>
  (isOwn(error) ? `The cause: ${(error as Error).message}` : "The error's property codecError has the details");

function encode<T>(name: string, codec: Codec<T>, data: T, excuse: Excuse): unknown {
  try {
    const { text } = roundTrip(codec, data, 'data', excuse);
    if (text === 'null') throw refusal('data is null, which a reader takes for {}');
    return parse(text);
  } catch (error) {
    const fault = error instanceof Changed
      ? `would not be stored whole: ${error.message}. Correct the codec, or add the field to the type's option unstored`
      : `does not fit its codec. ${detailOf(error)}`;
    throw withCodecError(refusal(`the data of a new ${name} ${fault}`), error);
  }
}

/** The type of the notice that `forget` appends. */
export const Forgotten = eventType(FORGOTTEN, json<Record<string, never>>());
