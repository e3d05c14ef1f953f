// The quick round trip accepts only what the full one accepts, and gives the same JSON.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { z } from 'zod';
import { json, roundTrip, type Codec } from '../src/codec.js';
import { symmetricCopyOf } from '../src/symmetric.js';
import { partsOf } from '../src/values.js';
import { randomOf } from './server.js';

class Money {
  a = 1;
}

const oddValues = [
  undefined, null, NaN, -0, 2 ** 53, 1.5, 1n, '', ' a ', '1', '\ud800', true, new Date(0), new Map(), new Money(),
  [undefined], new Array(1), Object.assign([1], { more: 1 }), { toJSON: () => 1 }, { other: 1 }, Buffer.from('a'),
  JSON.parse('{"__proto__":1}'), Object.create(null), () => 1, new Set([1]).values(),
];

const leaves: [z.ZodType, unknown][] = [
  [z.string(), 'a'], [z.string().trim(), 'a'], [z.int(), 1], [z.number(), 0.5], [z.coerce.number(), 1], [z.any(), [{}]],
  [z.unknown(), { a: 1 }], [z.enum(['a', '1']), 'a'], [z.literal(1), 1], [z.boolean(), true], [z.int().default(1), 1],
  [z.int().catch(1), 1], [z.string().transform((text) => text), 'a'], [z.email(), 'a@example.com'],
  [z.codec(z.int(), z.int(), { decode: (n) => n, encode: (n) => n + 1 }), 1],
];

/** A schema, and a value that mostly fits it. */
function sampleOf(random: (limit: number) => number, depth: number): [z.ZodType, unknown] {
  const pick = (): [z.ZodType, unknown] => {
    if (depth === 0) return leaves[random(leaves.length)]!;
    const [[one, a], [other, b]] = [sampleOf(random, depth - 1), sampleOf(random, random(depth))];
    const choices: [z.ZodType, unknown][] = [
      [z.object({ a: one, b: other }), { b, a }], [z.looseObject({ a: one }), { b, a }], [z.array(one), [a, a]],
      [z.object({ a: one, b: other.optional() }), { a, b: undefined }], [z.tuple([one, other]), [a, b]],
      [z.record(z.string(), one), { b: a, a }], [z.union([one, other]), b], [one.nullable(), a],
    ];
    return choices[random(choices.length)]!;
  };
  const [schema, value] = pick();
  return [schema, random(8) === 0 ? oddValues[random(oddValues.length)] : value];
}

test('the quick round trip leaves an iterator to the full one, which refuses it', () => {
  const value = { skus: new Set(['tea']).values() };
  assert.equal(symmetricCopyOf(json<object>(), value), undefined);
  assert.throws(() => roundTrip(json<object>(), value, 'data'), /data.skus is a Set Iterator/);
});

test('the quick round trip agrees with the full one', () => {
  const random = randomOf(1);
  let quick = 0;
  for (let n = 0; n < 1500; n++) {
    const [schema, value] = sampleOf(random, random(3));
    const codec = (random(5) === 0 ? json<object>() : schema) as Codec<unknown>;
    const copy = symmetricCopyOf(codec, value);
    if (copy === undefined) continue;
    quick++;
    const { text, decoded, isSame } = roundTrip(codec, value, 'data');
    assert.deepEqual([JSON.stringify(copy), copy, true], [text, decoded, isSame], `sample ${n}`);
    const own = new Set(partsOf(value).map(([, part]) => part));
    assert.ok(partsOf(copy).every(([, part]) => Object(part) !== part || !own.has(part)), `sample ${n}`);
  }
  assert.ok(quick > 500, String(quick));
});
