// The service of clients/cases/connections.json in JavaScript.
const events = require('node:events');
const { createInterface } = require('node:readline');
const { SierraDB, Unknown, WrongVersion } = require(process.argv[2]);

const [address, stream] = process.argv.slice(3);
const db = new SierraDB(address);
const [finish, stop] = [new AbortController(), new AbortController()];
const finished = events.once(finish.signal, 'abort');

async function follow() {
  for await (const e of db.follow('', { stream })) console.log('event', e.name);
}

async function handle(job) {
  console.log('begun', job.name);
  if (job.name === 'Slow') await finished;
  await db.once(job).commit([{ stream: `done-${stream}`, name: job.name }]);
  console.log('done', job.name);
}

function outcome(error) {
  if (error instanceof Unknown) return 'unknown';
  if (error instanceof WrongVersion) return 'refused';
  throw error;
}

/** Uses a client that gives a node one second. */
async function transfer(command, bytes) {
  const hasty = new SierraDB(address, { patience: 1000 });
  try {
    if (command === 'upload') {
      await hasty.append(`up-${stream}`, 'Large', 'x'.repeat(Number(bytes)));
      console.log('uploaded');
    } else {
      const read = [];
      for await (const e of hasty.read(`down-${stream}`)) read.push(e);
      console.log('downloaded', read.length);
    }
  } catch (error) {
    console.error(error);
    console.log('failed');
  } finally {
    await hasty.close();
  }
}

async function main() {
  await db.waitForCluster(60_000);
  void follow();
  void db.work(stream, handle, { signal: stop.signal }).then(() => console.log('stopped'));
  for await (const line of createInterface(process.stdin)) {
    const [command, name] = line.split(' ');
    if (command === 'abandon') {
      void db.append('other', name); // a program can only stop waiting for a call
      console.log('abandoned');
    } else if (command === 'upload' || command === 'download') {
      await transfer(command, name);
    } else if (command === 'finish') {
      finish.abort();
    } else if (command === 'stop') {
      stop.abort();
      console.log('stopping');
    } else {
      const expected = command === 'create' ? 'empty' : 'any';
      console.log(await db.append(stream, name, 1, { expected }).then(() => 'stored', outcome), name);
    }
  }
}

void main();
