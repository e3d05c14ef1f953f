// Servers for the tests: SIERRADB names the binary.
import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { connect, createServer, type AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { promisify } from 'node:util';
import { Database } from 'node-sqlite3-wasm';
import { CHECKPOINT_TABLE_SQL, type SierraDB } from 'sierradb';

const binary = process.env.SIERRADB ?? 'sierradb';

/** Runs a command of the binary that ends by itself. */
export const tool = (...words: string[]) => promisify(execFile)(binary, words);

const folders: string[] = [];
process.on('exit', () => folders.forEach((dir) => rmSync(dir, { recursive: true, force: true })));

/** A folder that goes when all servers of the tests have ended. */
export function folder(): string {
  const dir = mkdtempSync(join(tmpdir(), 'sierradb-'));
  folders.push(dir);
  return dir;
}

/** A server that ends with the test. */
export class Server {
  #process!: ChildProcess;

  constructor(readonly port: number, readonly dir: string) {}

  /** Starts it with more options of the command line, such as --dir for a folder with data. */
  static async start(t: TestContext, ...more: string[]): Promise<Server> {
    const server = new Server(await freePort(), folder());
    server.run(...more);
    t.after(() => server.kill());
    await server.ready();
    return server;
  }

  /** Starts the nodes of a new store, and waits until all of them are well. */
  static async cluster(t: TestContext, count: number, ...more: string[]): Promise<Server[]> {
    if (count === 1) return [await Server.start(t, ...more)];
    const peers = await Promise.all(Array.from({ length: count }, async () => `127.0.0.1:${await freePort()}`));
    // Clusters of one name find each other on a machine, and other tests may have some, too.
    const joining = ['--node-count', `${count}`, '--join', peers.join(), '--set', `cluster.name=${peers[0]}`];
    const nodes = await Promise.all(peers.map((peer, n) => Server.start(t, '--node-index', `${n}`, '--cluster-address', peer, ...joining, ...more)));
    for (const { port } of nodes) await tool('status', `127.0.0.1:${port}`, '--wait', '60s');
    return nodes;
  }

  /** Waits until it serves (before that it answers LOADING), so that a test's first request meets only the trouble that the test makes. */
  async ready(): Promise<void> {
    for (let answered = false; !answered; ) {
      if (this.#process.exitCode !== null) throw new Error(`the server has ended with ${this.#process.exitCode}`);
      const socket = connect(this.port, '127.0.0.1');
      socket.write('PING\r\n');
      const reply = await new Promise<Buffer | boolean>((done) => socket.once('data', done).on('error', () => {}).once('close', done));
      answered = Buffer.isBuffer(reply) && !reply.includes('LOADING');
      socket.destroy();
    }
  }

  get url(): string {
    return `redis://127.0.0.1:${this.port}`;
  }

  run(...more: string[]): void {
    this.#process = spawn(binary, ['--dir', this.dir, '--client-address', `127.0.0.1:${this.port}`, '--log', 'error', ...more], { stdio: 'inherit' });
  }

  /** It keeps its connections and takes new ones, but answers nothing. */
  hang(): void {
    this.#process.kill('SIGSTOP');
    // A signal takes effect later, and on a busy machine the server could still answer the next request.
    const threads = `/proc/${this.#process.pid}/task`;
    const runs = (thread: string) => !readFileSync(join(threads, thread, 'stat'), 'utf8').includes(') T ');
    while (existsSync(threads) && readdirSync(threads).some(runs));
  }

  goOn(): void {
    this.#process.kill('SIGCONT');
  }

  async kill(): Promise<void> {
    if (this.#process.exitCode !== null || this.#process.signalCode !== null) return;
    const ended = once(this.#process, 'exit');
    this.#process.kill('SIGKILL');
    await ended;
  }
}

/** What becomes of the reply to a request: it is lost with the connection, it never comes, or it is another one. */
type Trouble = 'lost' | 'silent' | `-${string}\r\n` | undefined;

/** A wire to a server, on which there is trouble. Returns its URL. */
export async function wire(t: TestContext, { port }: Server, trouble: (request: Buffer) => Trouble): Promise<string> {
  const wire = createServer((client) => {
    const node = connect(port, '127.0.0.1');
    let now: Trouble;
    client.on('data', (data) => {
      now = trouble(data) ?? now;
      node.write(data);
    });
    node.on('data', (data) => {
      if (now === 'lost') client.destroy(); // done, and nobody hears of it
      else if (now !== 'silent') client.write(now ?? data);
      if (now !== 'silent') now = undefined;
    });
    for (const [a, b] of [[client, node], [node, client]] as const) a.on('error', () => {}).on('close', () => b.destroy());
  });
  await once(wire.listen(0, '127.0.0.1'), 'listening');
  t.after(() => wire.close());
  return `redis://127.0.0.1:${(wire.address() as AddressInfo).port}`;
}

/**
 * A port that nobody takes while its server is down: outgoing connections and the tests in other languages have higher
 * ones. Test files run side by side, so the process reserves the port by listening on the next one until it ends.
 */
export async function freePort(): Promise<number> {
  for (;;) {
    const port = 6400 + 2 * Math.floor(Math.random() * 1300);
    const [reservation, free] = [createServer().unref(), createServer()];
    try {
      await once(reservation.listen(port + 1, '127.0.0.1'), 'listening');
      await once(free.listen(port, '127.0.0.1'), 'listening');
    } catch {
      continue; // taken
    }
    await promisify(free.close.bind(free))();
    return port;
  }
}

/** Connects a client whose patience is shorter than a busy machine may take for that. */
export async function connected(db: SierraDB): Promise<void> {
  for (const end = performance.now() + 30_000; ; ) {
    try {
      await db.version('a');
      return;
    } catch (e) {
      if (performance.now() > end) throw e;
    }
  }
}

export async function list<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const item of items) all.push(item);
  return all;
}

/** Gives whole numbers below a limit. */
export function randomOf(seed: number): (limit: number) => number {
  let state = seed * 7919;
  return (limit) => {
    state = (state * 48_271) % 2_147_483_647;
    return state % limit;
  };
}

/** A database of SQLite in memory, with the table of checkpoints. */
export function migrated(): Database {
  const file = new Database();
  file.exec(CHECKPOINT_TABLE_SQL);
  return file;
}

/** The warnings of the client during a test, each with its detail. */
export function warningsOf(t: TestContext): string[] {
  const warnings: string[] = [];
  t.mock.method(process, 'emitWarning', (text: string, how: { detail?: string }) => warnings.push(how.detail ? `${text}\n${how.detail}` : text));
  return warnings;
}
