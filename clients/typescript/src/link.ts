import { isIP, type LookupFunction } from 'node:net';
import type { ConnectionOptions } from 'node:tls';
import * as redis from 'redis';
import { createClient, ErrorReply, RESP_TYPES } from 'redis';
import type { Address } from './addresses.js';
import type { Limit } from './limit.js';
import { Traffic } from './traffic.js';

export type Word = string | number | Buffer;

/** A transaction whose last word has its packed events can also give its other form, which every node takes. */
export type Command = { words: Word[]; unpacked?: (() => Word[]) | undefined };

/** The option DUE of an append. It is an object, so that a link can tell it from data with the same text. */
export const dueKeyword = Buffer.from('DUE');

/** How a client gets into a node. What is given here wins over the URL. */
export type Login = {
  /** With a password alone, here or in the URL, the user is `default`. */
  user?: string | undefined;
  password?: string | undefined;
  /** Turns TLS on. An authority of your own is `{ ca: readFileSync('ca.crt') }`. */
  tls?: boolean | ConnectionOptions | undefined;
  /** What CLIENT LIST shows. */
  name?: string | undefined;
};

/** There was no reply. `sent` says that the node may have the command. */
export class Lost extends Error {
  constructor(readonly sent: boolean, cause: unknown) {
    super('no reply', { cause });
  }
}

/** What a node has said of itself. */
export type Greeting = { id: string; version: string; partitions: number };

/** Makes a link one for routed reads. `usual` is the index of the usual node, and `isWanted` judges a server's id. */
export type Routing = { usual: number; isWanted: (id: string) => boolean };

type Hello = {
  version: Buffer; peer_id?: Buffer; num_partitions?: number; max_argument_bytes?: number; max_command_bytes?: number;
};

const growthMax = 16; // how many times as large as its packed events a command can be in the other form
const pingEvery = 3000; // milliseconds; less than the idle timeout of a load balancer
const tooOld = /^0\.(\d|10)\./; // such a server lacks options and fields on which the client relies
const settled = () => {};
const argumentOf = (word: Word): string | Buffer => (typeof word === 'object' ? word : String(word));
// These are given with each command, because some versions forget them otherwise. The time-out of node-redis 6 would end a command
// that waits behind a slow write.
const commandOptions = { typeMapping: { [RESP_TYPES.BLOB_STRING]: Buffer }, timeout: undefined };

// With these, node-redis sends nothing by itself, and still reads the replies of RESP3. Its version 5 sends HELLO for
// any protocol that is named, and version 6, which has DEFAULT_RESP, for any but 2.
const withoutHandshake: object = {
  RESP: 'DEFAULT_RESP' in redis ? 2 : undefined, disableClientInfo: true, maintNotifications: 'disabled',
};

// createClient builds a class with all commands of Redis whenever its options differ from those of the call before,
// which blocks the event loop. A duplicate reuses the class of its original, which is never connected.
const createOriginal = () => createClient({ RESP: 3 });
let original: ReturnType<typeof createOriginal> | undefined;

/** One connection to a node, which is never made again once it is lost. */
export class Link {
  readonly #client;
  #opened: Promise<unknown>;
  readonly #connecting = new AbortController();
  readonly address: Address;
  readonly greeting: Promise<Greeting>;
  /** TLS checks the certificate and the host name. */
  readonly isVerified: boolean;
  readonly silence: number;
  readonly traffic = new Traffic();
  /** Makes the next link to the node begin with another IP address of its name. */
  readonly noteFailure: () => void;
  #version = ''; // of the server
  #wasOpened = false;
  #packedMax = 0; // bytes of packed events that are far from the limits of the node in both forms
  #takesPacked: boolean | undefined; // unless the node has not been asked
  #owed = 0; // replies
  #heard = 0; // when the last one came, or the first of those that are owed was asked for
  #last: Promise<unknown> = Promise.resolve(); // settles when nothing is owed

  /** A node that owes a reply, and neither sends nor takes bytes for `silence` milliseconds counts as lost. */
  constructor(
    address: Address, login: Login, silence: number, lookup: LookupFunction, noteFailure: () => void, routing?: Routing,
  ) {
    const { host, port, ...url } = address;
    const { user: username = url.username, password = url.password, tls, name } = login;
    const secure = { ...(isIP(host) === 0 && { servername: host }), ...(typeof tls === 'object' && tls) };
    this.address = address;
    this.isVerified = Boolean(tls || url.tls) && verifies(secure);
    this.silence = silence;
    this.noteFailure = noteFailure;
    const socket = { host, port, connectTimeout: Math.min(silence, 5000), socketTimeout: silence, autoSelectFamily: true, reconnectStrategy: false, signal: this.#connecting.signal } as const;
    original ??= createOriginal();
    const ordinary = {
      ...(name !== undefined && { name }),
      ...(username !== undefined && { username }),
      ...(password !== undefined && { password }),
      pingInterval: Math.min(silence / 3, pingEvery), // an idle connection is one on which nothing comes, too
    };
    this.#client = original.duplicate({
      socket: tls || url.tls ? { lookup, ...secure, ...socket, tls: true } : { lookup, ...socket },
      disableOfflineQueue: true,
      ...(routing ? withoutHandshake : ordinary),
    }).on('error', settled); // whoever has asked hears of it
    if (routing) this.#client.unref();
    const hello = routing ? helloWith(username, password, name) : ['HELLO'];
    this.greeting = this.traffic.capture(() => this.#client.connect()).then(() => this.#greet(hello, routing));
    this.#opened = this.greeting;
    this.#opened.catch(settled);
  }

  get dead(): boolean {
    return !this.#client.isOpen;
  }

  /** Whether the node has accepted the connection and its login. Until then, it has got no command. */
  get wasOpened(): boolean {
    return this.#wasOpened;
  }

  /** Makes all commands wait for `earlier`, in the order of their calls. */
  sendAfter(earlier: Promise<unknown>): void {
    this.#opened = this.#opened.then(() => earlier);
    this.#opened.catch(settled);
  }

  /** What has not been sent at the end of `limit` is never sent. */
  send(command: Command, limit: Limit): Promise<unknown> {
    // Each request starts the time-out of node-redis anew. Replies come in order, so while one is overdue, others lose
    // nothing if they wait for it.
    if (this.#owed > 0 && performance.now() - this.#heard > this.silence / 3) this.sendAfter(this.#last);
    return new Promise((resolve, reject) => {
      let sent = false;
      const fail = (e: unknown) => reject(e instanceof ErrorReply ? e : new Lost(sent, e));
      limit.onEnd(fail);
      this.#opened.then(() => {
        if (limit.over) return;
        try {
          sent = this.#client.isReady;
          this.#write(this.#known(this.#formOf(command)), resolve, fail);
          if (command.unpacked && this.#takesPacked === undefined) this.#askForPacking();
        } catch (e) {
          fail(e);
        }
      }, fail);
    });
  }

  #write(words: Word[], onReply: (reply: unknown) => void, onError: (e: unknown) => void): void {
    const reply = this.#client.sendCommand(words.map(argumentOf), commandOptions);
    this.traffic.noteRequest();
    if (this.#owed === 0) this.#heard = performance.now();
    this.#owed++;
    this.#last = reply.then((value) => {
      this.#noteReply();
      onReply(value);
    }, (e: unknown) => {
      this.#noteReply();
      onError(e);
    });
  }

  /** The form never decides whether a node refuses a transaction. */
  #formOf({ words, unpacked }: Command): Word[] {
    return !unpacked || (this.#takesPacked && (words.at(-1) as Buffer).length <= this.#packedMax) ? words : unpacked();
  }

  /** A server may have a module of its own in place of either command. Nobody waits for the answer. */
  #askForPacking(): void {
    this.#takesPacked = false;
    this.#write(['COMMAND', 'DOCS', 'emappend', 'etappend'], (reply) => {
      const docs = Object.values(reply ?? {}) as ({ history?: unknown } | null)[];
      this.#takesPacked = docs.filter((one) => String(one?.history).includes('Added PACKED.')).length === 2;
    }, settled);
  }

  #noteReply(): void {
    this.#owed--;
    this.traffic.noteReply();
    this.#heard = performance.now();
  }

  /** Leaves out the words that a server of 0.11 lacks. It checks only a condition with STRICT, and reports no trims. */
  #known(words: Word[]): Word[] {
    if (!this.#version.startsWith('0.11.')) return words;
    if (words.includes(dueKeyword)) {
      // In a transaction, it would store the option as a further event.
      throw new ErrorReply('INVALIDARG due times need store format 8: upgrade all nodes, and send ECLUSTER UPGRADE');
    }
    if (words[0] === 'EGREAD' && words.at(-1) === 'WITHSUSPECT') {
      throw new ErrorReply('INVALIDARG a concurrency above 1 needs SierraDB 0.12 or newer: upgrade the servers first');
    }
    if (words[0] === 'EPREAD' && words.at(-1) === 'WITHTRIMMED') return words.slice(0, -1);
    const isUnchecked = words[0] === 'ETAPPEND' && words[2] === 'UNLESS' && words[3] === 'UNCHECKED';
    return isUnchecked ? words.filter((_, i) => i !== 3) : words;
  }

  /** A reported address may lead to another store, which must not get the password. */
  async #checkId({ usual, isWanted }: Routing): Promise<void> {
    const id = await this.#client.sendCommand<Buffer>(['CLIENT', 'ROUTED', String(usual)], commandOptions);
    if (!isWanted(String(id))) throw new Error('the server is no leader that the client needs');
  }

  /** An ordinary link sends HELLO again, because node-redis does not keep the reply to its own. */
  async #greet(words: string[], routing: Routing | undefined): Promise<Greeting> {
    try {
      if (routing) await this.#checkId(routing);
      const hello = this.#client.sendCommand<Hello>(words, commandOptions);
      const commitTimes = this.#client.sendCommand(['CLIENT', 'COMMIT-TIMES', 'ON'], commandOptions);
      commitTimes.catch(settled); // a server of 0.11 refuses it
      const node = await hello;
      const { max_argument_bytes: argumentMax = 0, max_command_bytes: commandMax = 0 } = node;
      const version = String(node.version);
      this.#version = version;
      this.#packedMax = Math.min(argumentMax, commandMax / growthMax);
      if (tooOld.test(version)) {
        throw new ErrorReply(`NOPROTO the server runs SierraDB ${version}, and this client needs 0.11.0 or newer: ` +
          'upgrade the servers first');
      }
      if (!version.startsWith('0.11.')) await commitTimes;
      this.#wasOpened = true;
      return { id: String(node.peer_id), version, partitions: node.num_partitions ?? 0 };
    } catch (e) {
      this.close();
      throw e;
    }
  }

  /** Closes the connection once it owes nothing. */
  retire(): void {
    void this.#last.then(() => this.close());
  }

  close(): void {
    try {
      this.#client.destroy(); // one that is lost, too: some versions keep things of it, others refuse
    } catch {
      // It is closed.
    }
    this.#connecting.abort();
  }
}

function helloWith(user: string | undefined, password: string | undefined, name: string | undefined): string[] {
  return ['HELLO', '3', ...(password ? ['AUTH', user ?? 'default', password] : []), ...(name ? ['SETNAME', name] : [])];
}

/** A program's own check of the host name may accept any. */
const verifies = ({ rejectUnauthorized, checkServerIdentity }: ConnectionOptions): boolean =>
  (rejectUnauthorized ?? process.env.NODE_TLS_REJECT_UNAUTHORIZED !== '0') && !checkServerIdentity;
