/** A real server for tests, and events for tests without one: `import { given, temporaryClient } from 'sierradb/testing'`. */
import { spawn, type ChildProcessWithoutNullStreams } from 'node:child_process';
import { createRequire } from 'node:module';
import type { Socket } from 'node:net';
import { devNull } from 'node:os';
import { createInterface } from 'node:readline';
import { brand } from './brand.js';
import { SierraDB, type ClientOptions } from './client.js';
import type { Events } from './event.js';
import { watchesStates } from './state.js';
import { clearTimeout, setTimeout } from './timers.js';

export { given } from './given.js';

/** What Node's test runner or Vitest passes to a test. */
export type TestContext = { after(cleanUp: () => Promise<void>): void } | { onTestFinished(cleanUp: () => Promise<void>): void };

const patience = 60_000; // milliseconds for the server to start or to stop

/** Starts a server that ends with the test, and returns a client of it. `flags` are further arguments of `sierradb`. */
export async function temporaryClient<E extends Events = Events>(t: TestContext, ...flags: string[]): Promise<SierraDB<E>> {
  if (!('onTestFinished' in Object(t) || 'after' in Object(t))) {
    throw new TypeError("temporaryClient takes the context of a test, as in test('name', async (t) => temporaryClient(t)); elsewhere, use TemporaryServer.start");
  }
  const starting = TemporaryServer.start(...flags);
  // The test may time out while the server starts. A failed start is reported below.
  const cleanUp = () => starting.then((server) => server.close(), () => {});
  if ('onTestFinished' in t) t.onTestFinished(cleanUp);
  else t.after(cleanUp);
  return (await starting).connect<E>();
}

/**
 * A server with a new, empty store on a free port of this machine. It stops and deletes its events at `close`, or when this
 * process ends in any way.
 */
export class TemporaryServer {
  readonly #process: ChildProcessWithoutNullStreams;
  readonly #ended: Promise<undefined>;
  readonly #clients: { close(): void }[] = [];
  #address = '';
  #log = '';

  private constructor(program: string, flags: string[]) {
    const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^SIERRA(DB)?_/.test(name)));
    this.#process = spawn(program, ['--temporary', '--config', devNull, ...flags], { env });
    this.#process.stderr.setEncoding('utf8').on('data', (text: string) => {
      if (!this.#address) this.#log += text;
    });
    this.#ended = new Promise((resolve) => this.#process.once('close', () => resolve(undefined)));
  }

  /** Starts a server, and waits until it is ready. `flags` are further arguments of `sierradb`. */
  static async start(...flags: string[]): Promise<TemporaryServer> {
    const named = process.env.SIERRA_SERVER;
    const program = named || packagedProgram() || 'sierradb';
    const server = new TemporaryServer(program, flags);
    const line = new Promise<string>((resolve, reject) => {
      createInterface(server.#process.stdout).once('line', resolve);
      server.#process.on('error', (cause) => reject(new Error(whyMissing(named, program, cause), { cause })));
    });
    const address = await server.#inTime(Promise.race([line, server.#ended]));
    if (!address) throw new Error(`${program} did not start. Its log:\n${server.#log}`);
    server.#address = address;
    for (const handle of server.#handles) handle.unref(); // a test that forgets `close` still ends, and the server with it
    return server;
  }

  /** The address of the server, as `127.0.0.1:PORT`. */
  get address(): string {
    return this.#address;
  }

  /**
   * A client, which is closed with the server. The options are those of `SierraDB`. Its decisions also throw if a decider
   * changes the state of a cache, or if `initial` of a cache returns a shared state.
   */
  connect<E extends Events = Events>(options: ClientOptions = {}): SierraDB<E> {
    const client = new SierraDB<E>(this.#address, { ...{ [watchesStates]: true }, ...options });
    this.#clients.push(client);
    return client;
  }

  /** Closes the clients, and waits until the server has stopped and deleted its events. */
  async close(): Promise<void> {
    for (const client of this.#clients) client.close();
    for (const handle of this.#handles) handle.ref();
    this.#process.stdin.destroy();
    await this.#inTime(this.#ended);
  }

  /** What keeps this process alive while the server runs. */
  get #handles(): { ref(): unknown; unref(): unknown }[] {
    const { stdin, stdout, stderr } = this.#process;
    return [this.#process, ...([stdin, stdout, stderr] as Socket[])];
  }

  /** Kills the server unless a promise settles in time. */
  async #inTime<T>(promise: Promise<T>): Promise<T> {
    const timer = setTimeout(() => this.#process.kill('SIGKILL'), patience);
    try {
      return await promise;
    } finally {
      clearTimeout(timer);
    }
  }
}

brand({ TemporaryServer });

const platformPackage = `sierradb-server-${process.platform}-${process.arch}`;

function packagedProgram(): string | undefined {
  const paths = [process.cwd(), __dirname];
  // The package sierradb-server knows the checksum of its release's program.
  const finder = resolved('sierradb-server/program.cjs', paths);
  if (finder) return (createRequire(finder)(finder) as { findProgram(): string | undefined }).findProgram();
  return resolved(`${platformPackage}/sierradb`, paths);
}

function resolved(file: string, paths: string[]): string | undefined {
  try {
    return require.resolve(file, { paths });
  } catch {
    return undefined;
  }
}

function whyMissing(named: string | undefined, program: string, cause: NodeJS.ErrnoException): string {
  if (named) return `SIERRA_SERVER is "${named}", which is no program: set it to the path of sierradb`;
  if (cause.code !== 'ENOENT') return `can't start ${program}: ${cause.message}`;
  if (process.platform === 'win32') {
    return 'found no SierraDB server, and Windows has no package of it: run `go install ./cmd/sierradb` in a clone, ' +
      'and put sierradb.exe on the PATH or set SIERRA_SERVER to its path (see docs/guides/testing.md)';
  }
  return `found no SierraDB server: install the package ${platformPackage} from the folder server of a release, set ` +
    'SIERRA_SERVER to the path of the program, or put sierradb on the PATH (see docs/guides/testing.md)';
}
