// How long the end of a slow write counts as traffic.
import assert from 'node:assert/strict';
import { lookup } from 'node:dns';
import { EventEmitter, once } from 'node:events';
import { Socket } from 'node:net';
import { test, type TestContext } from 'node:test';
import { Limit } from '../src/limit.js';
import { Link, type Word } from '../src/link.js';
import { Traffic } from '../src/traffic.js';
import { Server } from './server.js';

const send = (link: Link, ...words: Word[]) => link.send({ words }, new Limit(Infinity));

/** Whether a link still counts as moving a minute after writes of ten minutes, if the node has not answered the last request. */
async function movesAfterWrites(t: TestContext, isFirstAnswered: boolean): Promise<boolean> {
  const server = await Server.start(t);
  const link = new Link({ host: '127.0.0.1', port: server.port, tls: false }, {}, 3_600_000, lookup, () => {});
  t.after(() => link.close());
  await send(link, 'PING');

  // The link's traffic watches a socket whose counters and clock belong to the test.
  const looks = new EventEmitter();
  const handle = { bytesWritten: 1, writeQueueSize: 1 };
  const socket = {
    bytesRead: 0,
    setTimeout() {},
    get _handle() {
      looks.emit('look');
      return handle;
    },
  };
  const connect = t.mock.method(Socket.prototype, 'connect', () => socket);
  const traffic = new Traffic();
  traffic.capture(() => Socket.prototype.connect.call(socket, ''));
  connect.mock.restore();
  Object.assign(link, { traffic });
  let now = performance.now();
  t.mock.method(performance, 'now', () => now);
  const look = () => {
    traffic.noteRequest();
    return once(looks, 'look');
  };

  await look();
  now += 600_000;
  const first = isFirstAnswered ? send(link, 'PING') : undefined;
  send(link, 'EPREAD', '*', 'FROM', 0, 'BLOCK', 600_000).catch(() => {}); // no event comes
  await first;
  await look();
  handle.writeQueueSize = 0;
  await look();
  now += 60_000;
  const before = traffic.progress;
  await look();
  return traffic.progress > before;
}

test('the end of one slow request gets as long as the rest has taken', async (t) => {
  assert.equal(await movesAfterWrites(t, false), true);
});

test('requests that are answered give a later one no more time', async (t) => {
  assert.equal(await movesAfterWrites(t, true), false);
});
