import dns from 'node:dns';
import type { LookupFunction } from 'node:net';
import { parseAddresses, textOf, type Address } from './addresses.js';
import { Link, type Login, type Routing } from './link.js';
import { OutageLog } from './outage-log.js';
import { Host, optionsIn, shuffled } from './spread.js';

/** The milliseconds that a node has for a reply, however short the patience. */
export const shortest = 1000;

/**
 * The nodes of a cluster. All connections go to the same one, until it fails or can't serve; then all go to the next. A single
 * address may be that of a load balancer, so the next node is then wherever a new connection leads.
 */
export class Nodes {
  readonly #addresses: Address[];
  readonly #login: Login;
  readonly #rotations: number[]; // for each node, how many IP addresses of its name are moved to the end
  readonly #hosts: Host[] = []; // for each node, if the client spreads
  readonly outage: OutageLog;
  #turn = 0;
  #silent = 0; // how often a node was silent since the last reply
  met = false; // one has answered
  onLink: ((link: Link) => void) | undefined; // is told of each new link to the usual node

  constructor(list: string, login: Login, patience = Infinity) {
    this.outage = new OutageLog(patience);
    this.#login = login;
    this.#addresses = parseAddresses(list, Boolean(login.password));
    if (optionsIn(list).spreads) {
      this.#addresses = shuffled(this.#addresses, ({ host, port }) => `${host}:${port}`);
      this.#hosts = this.#addresses.map(() => new Host());
    }
    this.#rotations = this.#addresses.map(() => 0);
  }

  get addresses(): readonly Address[] {
    return this.#addresses;
  }

  get count(): number {
    return this.#addresses.length;
  }

  /** How many links it takes to try all nodes. */
  get choices(): number {
    return this.#hosts.reduce((sum, host) => sum + host.count - 1, this.count);
  }

  get turn(): number {
    return this.#turn;
  }

  /**
   * With others to ask, nobody waits for long. It gets longer if all are silent: they may only be slow. A command that is
   * known to be slow gets `extra` milliseconds.
   */
  silence(patience: number, extra: number): number {
    const longest = this.count > 1 ? Math.min(Math.max(patience / this.count, shortest), 5000) : Math.min(Math.max(patience, 5000), 15_000);
    return longest * 2 ** Math.min(this.#silent, 2) + extra;
  }

  connect(silence: number, name = this.#login.name): Link {
    const link = this.#connect(silence, name);
    this.onLink?.(link);
    return link;
  }

  /** A link for routed reads, which ends once it has been idle for `silence` milliseconds. */
  connectRouted(address: Address, silence: number, routing: Routing): Link {
    return new Link(address, this.#login, silence, rotated(0), () => {}, routing);
  }

  #connect(silence: number, name: string | undefined): Link {
    const node = this.#turn % this.count;
    const host = this.#hosts[node];
    if (host) return new Link(this.#addresses[node]!, { ...this.#login, name }, silence, ...host.route());
    const rotation = this.#rotations[node]!;
    // An IP address that accepts connections may still not serve them, so the next link begins with another one.
    const onFailure = () => {
      this.#rotations[node] = rotation + 1;
    };
    return new Link(this.#addresses[node]!, { ...this.#login, name }, silence, rotated(rotation), onFailure);
  }

  answered(): void {
    this.met = true;
    this.#silent = 0;
  }

  /** Goes on to the next node, unless another connection has done so since. */
  leave(turn: number, silent: boolean): void {
    if (turn !== this.#turn) return;
    if (silent) this.#silent++;
    this.#turn++;
  }

  /** The addresses, without credentials. */
  toString(): string {
    return this.#addresses.map(textOf).join(', ');
  }
}

/** Resolves a name, and moves its first addresses to the end. A link asks for all addresses, and tries them in order. */
const rotated = (rotation: number): LookupFunction => (name, options, done) => {
  dns.lookup(name, { ...options, all: true }, (error, all) => {
    if (error) return done(error, []);
    const first = rotation % all.length;
    done(null, [...all.slice(first), ...all.slice(0, first)]);
  });
};
