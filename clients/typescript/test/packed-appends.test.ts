// Packed transactions store what the other form stores, and get the same errors.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test, type TestContext } from 'node:test';
import { SierraDB } from 'sierradb';
import { list, randomOf, Server, wire } from './server.js';

/** A client that has learned that the node takes packed events. `forms` gets the form of each later transaction. */
async function packing(t: TestContext, server: Server, forms: string[]): Promise<SierraDB> {
  const db = new SierraDB(await wire(t, server, (request) => {
    if (/E[MT]APPEND/.test(request.toString())) forms.push(request.includes('PACKED') ? 'packed' : 'plain');
    return undefined;
  }));
  t.after(() => db.close());
  await db.commit(Array.from({ length: 5 }, () => ({ stream: 'first', name: 'Happened' })));
  await db.version('first');
  assert.deepEqual(forms.splice(0), ['plain']);
  return db;
}

test('packed transactions', async (t) => {
  const server = await Server.start(t, '--set', 'limits.bulk_bytes=128KiB');
  const forms: string[] = [];
  const db = await packing(t, server, forms);

  await t.test('they store each field, and a repeat in the other form stores nothing', async (t) => {
    const random = randomOf(1);
    const text = (length: number) => Array.from({ length }, () => ['a', 'é', '€', '😀'][random(4)]).join('');
    const bytes = () => Buffer.from(text([0, 1, 50, 51, 6500][random(5)]!));
    for (let round = 0; round < 10; round++) {
      const stream = `${text(3)}-${round}`;
      const given = Array.from({ length: 4 + random(3) }, (_, n) => ({
        stream,
        name: text(1 + random(9)),
        id: randomUUID(),
        expected: n > 0 ? n - 1 : undefined,
        time: new Date(1e12 + random(1e9)),
        data: random(2) ? bytes() : text(random(99)),
        metadata: bytes().subarray(0, 200),
        tags: [...new Set(Array.from({ length: round % 3 }, () => text(2)))],
      }));
      const { versions } = await db.commit(given);
      assert.deepEqual([versions, forms.splice(0)], [[...given.keys()], ['packed']]);
      const fresh = new SierraDB(server.url);
      t.after(() => fresh.close());
      assert.deepEqual(await fresh.appendAll(given), versions);
      const stored = await list(db.read(stream));
      assert.deepEqual(stored.map((e) => [e.id, e.name, e.time, e.payload, e.rawMetadata, e.tags ?? []]),
        given.map((e) => {
          const payload = Buffer.isBuffer(e.data) ? e.data : Buffer.from(JSON.stringify(e.data));
          return [e.id, e.name, e.time, payload, e.metadata, e.tags];
        }));
    }
  });

  await t.test('a fault of an event gets the same error in both forms', async (t) => {
    const faults = [{ expected: '' }, { expected: 1.5 }, { expected: 7 }, { id: 'none' }, { name: '' }, { time: -1 },
      { name: undefined }, { tags: [''] }, { tags: Array.from({ length: 256 }, (_, n) => `t${n}`) }];
    for (const fault of faults) {
      const events = [{}, {}, {}, fault].map((more) => ({ stream: 'faulty', name: 'Happened', ...more }));
      const fresh = new SierraDB(server.url);
      t.after(() => fresh.close());
      const [plain, packed] = await Promise.all([fresh, db].map((client) => client.commit(events).catch(String)));
      assert.equal(typeof plain, 'string');
      assert.equal(packed, plain);
    }
  });

  await t.test('events that exceed the limit of an argument only together are stored', async () => {
    const events = Array.from({ length: 4 }, () => ({ stream: 'large', name: 'Filled', data: Buffer.alloc(50_000) }));
    assert.deepEqual(await db.appendAll(events), [0, 1, 2, 3]);
  });
});
