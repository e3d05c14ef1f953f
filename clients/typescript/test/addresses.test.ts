// The cases that the clients for all languages share.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { parseAddresses } from '../src/addresses.js';
import { optionsIn } from '../src/spread.js';

type Case = { input: string; addresses?: string[]; error?: string; user?: string; password?: string; tls?: boolean; spread?: boolean };

const written = ({ host, port }: { host: string; port: number }) => (host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`);

test('addresses', () => {
  const cases = JSON.parse(readFileSync('../cases/addresses.json', 'utf8')) as Case[];
  assert.ok(cases.length >= 50);
  for (const { input, addresses, error, user, password, tls = false, spread = false } of cases) {
    assert.equal(optionsIn(input).spreads, spread, input);
    if (addresses) assert.deepEqual(parseAddresses(input).map(written), addresses, input);
    else assert.throws(() => parseAddresses(input), (e) => e instanceof TypeError && e.message.includes(error!) && !e.message.includes('secret'), input);
    if (addresses) for (const a of parseAddresses(input)) assert.deepEqual([a.username, a.password, a.tls], [user, password, tls], input);
  }
});

test('credentials', () => {
  const both = { username: 'ann', password: 'p,w:@/ä', tls: true, port: 6379 };
  assert.deepEqual(parseAddresses('rediss://ann:p,w:%40%2F%C3%A4@db1,db2'), ['db1', 'db2'].map((host) => ({ ...both, host })));
  assert.deepEqual(parseAddresses('redis://:a@db1, redis://db2').map((a) => a.password), ['a', undefined]);
  assert.equal(parseAddresses('ann@db1', true)[0]!.username, 'ann');
  assert.deepEqual(parseAddresses('db1,ann:a@db2:1').map((a) => a.username), [undefined, 'ann']);
  for (const input of ['redis://ann:secret@db1:x', 'redis://ann:secret%@db1', 'db1,ann:secret@db2:x']) {
    assert.throws(() => parseAddresses(input), (e) => e instanceof TypeError && !e.message.includes('secret'), input);
  }
});
