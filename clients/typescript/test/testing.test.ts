import assert from 'node:assert/strict';
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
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

test('each test has a strict client of its own store, which ends with the test', async (t) => {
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

test('a failed start names its cause', async (t) => {
  await assert.rejects(temporaryClient(t, '--dir', 'events'), /dir can't be set with --temporary/);
  await assert.rejects(temporaryClient(undefined as never), /takes the context of a test/);
  setVariables(t, { SIERRA_SERVER: 'missing', PATH: folder() });
  await assert.rejects(TemporaryServer.start(), /SIERRA_SERVER is "missing"/);
  process.env.SIERRA_SERVER = '';
  await assert.rejects(TemporaryServer.start(), /install the package sierradb-server-/);
});
