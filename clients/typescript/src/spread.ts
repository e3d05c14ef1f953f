/** The choice of a node for a URL with spread=true, among its names and among the IP addresses of each. */
import { createHash, randomUUID } from 'node:crypto';
import dns from 'node:dns';
import type { LookupFunction } from 'node:net';
import { getEnvironmentData, setEnvironmentData } from 'node:worker_threads';

// Other copies of this package get the same seed, and so do the worker threads that start later.
const seed = (getEnvironmentData('sierradb spread') as string | undefined) ?? randomUUID();
setEnvironmentData('sierradb spread', seed);

/** Whether a list of addresses has the option spread=true, and whether it has one without effect. */
export function optionsIn(list: string): { spreads: boolean; hasIgnored: boolean } {
  const options = [...list.matchAll(/\?([^\s,]*)/g)].flatMap((query) => query[1]!.split('&'));
  return {
    spreads: options.some((option) => /^spread=(true|1)$/i.test(option)),
    hasIgnored: options.some((option) => !/^spread=(true|1|false|0)$/i.test(option)),
  };
}

/** Addresses in an order that is the same for all clients of the process. */
export function shuffled<T>(all: T[], textOf: (address: T) => string): T[] {
  const rank = (address: T) => createHash('sha256').update(seed + textOf(address)).digest();
  return [...all].sort((a, b) => rank(a).compare(rank(b)));
}

/** A name that may stand for several nodes. All links go to one of its IP addresses until that fails. */
export class Host {
  /** How many IP addresses the name had when it was last resolved. */
  count = 1;
  #current = '';
  #isLeft = false;

  /** What resolves the name for one link, and what gives up the IP address of that link. */
  route(): [lookup: LookupFunction, noteFailure: () => void] {
    let chosen = '';
    const lookup: LookupFunction = (name, options, done) => {
      dns.lookup(name, { ...options, all: true }, (error, found) => {
        if (error) return done(error, []);
        const all = shuffled([...new Set(found.map((ip) => ip.address))], String);
        const at = all.indexOf(this.#current);
        if (at < 0 || this.#isLeft) this.#current = all[(at + 1) % all.length]!;
        this.#isLeft = false;
        this.count = all.length;
        chosen = this.#current;
        done(null, found.filter((ip) => ip.address === chosen));
      });
    };
    const noteFailure = () => {
      this.#isLeft ||= chosen === this.#current;
    };
    return [lookup, noteFailure];
  }
}
