// Each event is stored once and seen once, whatever happens on the way.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { test } from 'node:test';
import { SierraDB } from 'sierradb';
import { folder, freePort, list, Server, wire } from './server.js';

type Counts = { Counted: number };

// One node after the other dies, and comes back.
test('cluster', async (t) => {
  const dir = folder();
  const peers = [await freePort(), await freePort(), await freePort()];
  const nodes = await Promise.all(peers.map(async (_, n) => new Server(await freePort(), join(dir, `${n}`))));
  const seeds = peers.map((p) => `127.0.0.1:${p}`).join();
  const name = ['--set', `cluster.name=${seeds}`]; // clusters of one name find each other on a machine
  const run = (n: number) => nodes[n]!.run('--node-index', `${n}`, '--node-count', '3', '--cluster-address', `127.0.0.1:${peers[n]}`, '--join', seeds, ...name);
  for (const n of nodes.keys()) run(n);
  t.after(() => Promise.all(nodes.map((node) => node.kill())));
  await nodes[0]!.ready();

  const db = new SierraDB<Counts>(nodes.map((node) => node.url).join());
  t.after(() => db.close());
  const total = 900;
  const append = async () => {
    for (let n = 0; n < total; n++) {
      if (n % 300 === 150) await nodes[Math.floor(n / 300)]!.kill();
      await db.append(`s${n % 40}`, 'Counted', n);
      if (n % 300 === 299) run(Math.floor(n / 300));
    }
  };
  const seen: number[] = [];
  const follow = async () => {
    for await (const e of db.follow()) if (seen.push(e.data) === total) break;
  };
  await Promise.all([append(), follow()]);
  assert.deepEqual(seen.sort((a, b) => a - b), [...Array(total).keys()]);
});

// Replies are lost, the server is killed and the projection begins anew, again and again.
test('lost replies', async (t) => {
  const server = await Server.start(t);
  let appends = 0;
  const db = new SierraDB<Counts>(await wire(t, server, (request) => (request.includes('APPEND') && ++appends % 3 === 0 ? 'lost' : undefined)));
  t.after(() => db.close());
  const total = 1000;
  const write = async () => {
    for (let n = 0; n < total; n++) {
      if (n % 350 === 349) {
        await server.kill();
        server.run();
      }
      await db.append(`s${n % 40}`, 'Counted', n);
    }
  };
  const seen: number[] = [];
  const project = async () => {
    for (let position: string | undefined; seen.length < total; ) {
      for await (const e of db.follow(position)) {
        seen.push(e.data);
        position = e.position;
        if (seen.length % 301 === 0 || seen.length === total) break; // as if the program had ended here
      }
    }
  };
  await Promise.all([write(), project()]);
  assert.deepEqual(seen.sort((a, b) => a - b), [...Array(total).keys()]);
  let stored = 0;
  for (let s = 0; s < 40; s++) stored += (await list(db.read(`s${s}`))).length;
  assert.equal(stored, total);
  assert.ok(appends > total);
});

test('a conflict of another append in a decider is no repeat', async (t) => {
  const db = new SierraDB((await Server.start(t)).url);
  t.after(() => db.close());
  const taken = { stream: 'conflict', name: 'First', id: randomUUID() };
  await db.commit([taken]);
  const decider = async () => {
    await db.commit([{ ...taken, name: 'Second' }]);
    return [{ stream: 'decided', name: 'Decided' }];
  };
  await assert.rejects(db.once(randomUUID()).decideStream('decided', decider), /IDCONFLICT.*it differs in: content/);
});
