/** What the declaration of a codec tells about all its reads. */
import { checkedJson, type Codec } from './codec.js';
import { variationOf } from './variation.js';

export type Declaration = {
  /** Code of the program gets objects of the JSON, so a field in the result need not come from the stored one. */
  isCustom: boolean;
  /** A field that is not stored may get another value in each read. */
  mayVary: boolean;
  /** An option of a union that does not fit has still looked up its fields. */
  hasUnion: boolean;
  /** It converts no value, so it encodes a value to what it decodes from the same value. */
  isSymmetric: boolean;
  /** Those whose result can't depend on the value that they replace. */
  catches: Catch[];
  /** Those that try one option after the other. */
  unions: Union[];
  /** The names of all fields, if the JSON may also have the keys of a map. */
  fields?: Set<string> | undefined;
};

/** The internals of a `catch` of zod. */
export type Catch = Schema['_zod'] & { def: { catchValue: Fallback; innerType: Schema } };
export type Fallback = (context?: { input?: unknown }) => unknown;

/** The internals of a union of zod. */
export type Union = Schema['_zod'] & { def: { options: Schema[] } };

/** What is used of a schema of zod 4. */
type Schema = { _zod: { def: Definition; innerType?: unknown; run: (payload: Payload, context: object) => Payload } };
export type Payload = { value: unknown; issues: unknown[] };
type Definition = {
  type: string;
  catchValue?: Fallback;
  check?: string;
  shape?: object;
  catchall?: Schema;
  in?: Schema;
  innerType?: Schema;
  checks?: Schema[];
  options?: Schema[];
  discriminator?: string;
  defaultValue?: unknown;
};

const schemasMax = 1000; // a lazy schema may make new ones for ever
const objectTypes = ['object', 'record', 'any', 'unknown', 'custom', 'transform'];
const gapTypes = ['optional', 'nullable', 'null', 'undefined', 'default', 'prefault'];
const symmetricTypes = [
  'object', 'array', 'tuple', 'record', 'union', 'optional', 'nullable', 'nonoptional', 'default', 'string', 'number',
  'boolean', 'null', 'literal', 'enum', 'any', 'unknown', 'never',
];

export const customCode: Declaration = {
  isCustom: true, mayVary: true, hasUnion: false, isSymmetric: false, catches: [], unions: [],
};

const isSchema = (value: unknown): value is Schema => (value as Partial<Schema> | undefined)?._zod?.def !== undefined;
const known = new WeakMap<object, Declaration>();

/** Call it at the first use of a codec, because a recursive schema is not complete before that. */
export function declarationOf(codec: Codec<unknown>): Declaration {
  if (!known.has(codec)) known.set(codec, examine(codec));
  return known.get(codec)!;
}

function examine(codec: Codec<unknown>): Declaration {
  if (codec === checkedJson) return { ...customCode, isCustom: false, mayVary: false, isSymmetric: true };
  const internals = isSchema(codec) ? internalsIn(codec) : [];
  const all = internals.map(({ def }) => def);
  if (all.length === 0 || all.length >= schemasMax) return customCode;
  const inputs = all.flatMap((one) => (one.in ? definitionsIn(one.in) : [])); // of transforms and codecs
  const isCustom = inputs.some(({ type }) => objectTypes.includes(type));
  const fillsGaps = inputs.some(isGap) || all.some((one) => isGap(one) && convertsGap(one));
  const generates = (one: Definition) =>
    one.type === 'catch' || ('defaultValue' in one && variationOf(one.defaultValue, () => one.defaultValue));
  const hasMap = all.some(({ type, catchall }) => type === 'record' || catchall !== undefined);
  return {
    isCustom,
    mayVary: isCustom || fillsGaps || all.some(generates),
    hasUnion: all.some(triesObjects),
    isSymmetric: all.every(({ type }) => symmetricTypes.includes(type)),
    catches: internals.filter((one): one is Catch => one.def.catchValue?.length === 0),
    unions: internals.filter((one): one is Union => one.def.type === 'union' && one.def.discriminator === undefined),
    fields: hasMap ? new Set(all.flatMap(({ shape }) => Object.keys(shape ?? {}))) : undefined,
  };
}

const isGap = ({ type }: Definition): boolean => gapTypes.includes(type);

/** Whether the value for a missing field passes through code. A prefault is the input of its inner schema. */
function convertsGap({ type, innerType, checks = [] }: Definition): boolean {
  const parts = type === 'prefault' && innerType ? [...checks, innerType] : checks;
  return parts.flatMap(definitionsIn).some((one) => one.in !== undefined || one.check === 'overwrite');
}

const triesObjects = ({ options = [], discriminator }: Definition): boolean =>
  discriminator === undefined && options.flatMap(definitionsIn).filter(({ type }) => type === 'object').length > 1;

const definitionsIn = (root: Schema): Definition[] => internalsIn(root).map(({ def }) => def);

/** The internals of a schema and of all its parts. */
function internalsIn(root: Schema): Schema['_zod'][] {
  const schemas = new Set([root]);
  for (const { _zod: { def, innerType } } of schemas) {
    if (schemas.size >= schemasMax) break;
    const parts: unknown[] = [innerType, def.catchall, ...(Object.values(def.shape ?? def) as unknown[])];
    for (const part of parts.flat().filter(isSchema)) schemas.add(part);
  }
  return [...schemas].map((schema) => schema._zod);
}
