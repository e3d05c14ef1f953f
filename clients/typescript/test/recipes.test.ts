// examples/recipes.ts, and the helpers that it uses.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { idFrom } from 'sierradb';
import { Cause } from '../src/cause.js';
import { lineageOf } from '../src/lineage.js';
import { Server } from './server.js';

test('the recipes print what those of all clients print', async (t) => {
  const { url } = await Server.start(t);
  const { stdout, stderr } = await promisify(execFile)(process.execPath, ['dist/examples/recipes.js', url]);
  assert.equal(stderr, '');
  assert.equal(stdout, readFileSync('../cases/recipes.txt', 'utf8'));
});

test('idFrom', () => {
  type Case = { cause: string; purpose: string; gives: string; once?: { group: string; key: string; step: string; n: number } };
  const cases = JSON.parse(readFileSync('../cases/ids.json', 'utf8')) as Case[];
  for (const { cause, once, gives } of cases) {
    if (once) assert.equal(new Cause(lineageOf(cause, undefined), once.group, once.key).idOf(once.step, once.n), gives);
  }
  assert.deepEqual(cases.map((c) => idFrom(c.cause, c.purpose)), cases.map((c) => c.gives));
  assert.throws(() => idFrom('order-7', 'invoice'), /make the key a part of the purpose/);
});
