import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { promisify } from 'node:util';
import { Cache } from 'sierradb';
import { temporaryClient, TemporaryServer } from 'sierradb/testing';
import { folder } from './server.js';

process.env.SIERRA_SERVER = process.env.SIERRADB ?? 'sierradb';

function setVariables(t: TestContext, variables: Record<string, string>): void {
  const before = process.env;
  process.env = { ...before, ...variables };
  t.after(() => {
    process.env = before;
  });
}

test('each test has a client of its own store, which ends with the test', async (t) => {
  const dir = folder();
  setVariables(t, { TMPDIR: dir });
  for (const name of ['first', 'second']) {
    await t.test(name, async (inner) => {
      const db = await temporaryClient(inner);
      assert.equal(await db.append('a', 'Made', null, { expected: 'empty' }), 0);
      await assert.rejects(db.append('a', 'Made', null, { tags: [' blank'] }), /STRICT/);
      assert.equal(readdirSync(dir).length, 1);
    });
  }
  assert.deepEqual(readdirSync(dir), []);
});

test("the developer's settings are not read", async (t) => {
  const [dir, before] = [folder(), process.cwd()];
  writeFileSync(join(dir, 'sierradb.toml'), 'dir = "events"');
  process.chdir(dir);
  t.after(() => process.chdir(before));
  setVariables(t, { SIERRADB_DIR: 'events', SIERRA_NODE_ZONE: 'a' });
  const db = await temporaryClient(t, '--set', 'bucket.count=2');
  assert.equal((await db.cluster()).buckets.length, 2);
});

test('a decision fails if the state of its cache is shared or changed', async (t) => {
  const db = await temporaryClient(t);
  await db.append('{s}log', 'Sold');
  const decide = (initial: () => { seats: number[] }, decider: (state: { seats: number[] }) => unknown) => {
    const cache = new Cache(initial, (state, e) => {
      state.seats.push(e.sequence);
      return state;
    });
    return db.decide('{s}', { prefixes: ['{s}'] }, (state) => {
      decider(state);
      return [];
    }, { cache });
  };
  const empty = { seats: [] };
  await assert.rejects(decide(() => ({ ...empty }), () => {}), /let initial make a new one/);
  await assert.rejects(decide(() => ({ seats: [] }), (state) => state.seats.pop()), /the decider has changed the state/);
  assert.equal(await decide(() => ({ seats: [] }), () => {}), undefined);
});

test('a program with fake timers ends, even if it does not close its server', async () => {
  const program = `const { mock } = require('node:test');
    require('sierradb/testing').TemporaryServer.start().then(async (server) => {
      const db = server.connect();
      mock.timers.enable({ apis: ['setTimeout', 'setInterval', 'Date'] });
      console.log(await db.append('a', 'Made'));
      mock.timers.reset();
      mock.timers.enable();
      await db.version('a').catch((e) => console.log(e.message));
      db.close();
    });`;
  const { stdout } = await promisify(execFile)(process.execPath, ['-e', program]);
  assert.match(stdout, /^0\nno reply, because setImmediate is faked/);
});

test('a failed start names its cause', async (t) => {
  await assert.rejects(temporaryClient(t, '--dir', 'events'), /dir can't be set with --temporary/);
  await assert.rejects(temporaryClient(undefined as never), /takes the context of a test/);
  setVariables(t, { SIERRA_SERVER: 'missing', PATH: folder() });
  await assert.rejects(TemporaryServer.start(), /SIERRA_SERVER is "missing"/);
  process.env.SIERRA_SERVER = '';
  await assert.rejects(TemporaryServer.start(), /install the package sierradb-server-/);
});
