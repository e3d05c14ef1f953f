/** The addresses of nodes, as people type them. clients/cases/README.md has the rule, which the clients for other languages share. */
import { isIP, isIPv6 } from 'node:net';

export type Address = { host: string; port: number; tls: boolean; username?: string; password?: string };

/** An address as a node reports it, without credentials. */
export const textOf = ({ host, port }: Pick<Address, 'host' | 'port'>): string =>
  host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;

// A password may have commas in it, and @ if no comma follows.
const item = /^[\s,]*(?:([a-z][a-z\d+.-]*):\/\/)?(?:([^/?@\s,:]*(?::[^/?@\s]*(?:@[^/?@\s,]+)*)?)@)?([^\s,]*)/i;

/** Scheme and credentials count for all addresses behind them. `hasPassword` says that an option gives one. */
export function parseAddresses(list: string, hasPassword = false): Address[] {
  const addresses: Address[] = [];
  let shared: Omit<Address, 'host' | 'port'> = { tls: false };
  let port = 9090;
  for (let rest = list; /[^\s,]/.test(rest); ) {
    const [typed, scheme, login, place] = item.exec(rest) as unknown as [string, string?, string?, string?];
    rest = rest.slice(typed.length);
    if (scheme !== undefined) {
      shared = { tls: isSecure(scheme) };
      port = 6379; // as in all libraries for Redis
    }
    if (login !== undefined) shared = { tls: shared.tls, ...credentials(login) };
    addresses.push({ ...shared, ...hostAndPort(place!, port, rest.includes('@'), scheme !== undefined) });
  }
  if (addresses.length === 0) throw new TypeError('no address of a node: expected host:port, or several with commas between');
  if (!hasPassword && addresses.some(({ username, password }) => username && !password)) {
    // It does not quote the name, which redis-cli takes for the password.
    throw new TypeError('an address has a name but no password: expected redis://:PASSWORD@host or ' +
      'redis://NAME:PASSWORD@host, or the option password');
  }
  return addresses;
}

function isSecure(scheme: string): boolean {
  if (!/^rediss?$/i.test(scheme)) throw new TypeError(`address begins with ${scheme}://, expected redis:// or rediss://`);
  return scheme.length > 'redis'.length;
}

function credentials(typed: string): { username?: string; password?: string } {
  const [username, ...password] = typed.split(':');
  try {
    return {
      ...(username && { username: decodeURIComponent(username) }),
      ...(password.length > 0 && { password: decodeURIComponent(password.join(':')) }),
    };
  } catch {
    throw new TypeError('address has credentials with a % that begins no code of two digits: expected %25');
  }
}

// It quotes nothing, since any part before an @ may be a password.
const unreadable = "an address with credentials can't be read: expected redis://user:password@host:port, with / ? % and blanks in the password percent-encoded";

/** What is `hidden` may be a piece of a password. */
function hostAndPort(typed: string, otherwise: number, hidden: boolean, isUrl: boolean): { host: string; port: number } {
  if (typed.includes('@')) throw new TypeError(unreadable);
  const bare = typed.split('?', 1)[0]!;
  // In a URL that lacks its host, the password stands where the port is expected.
  const shown = isUrl ? bare.replace(/^([^[:]*):(?!\d*(\/\d*)?$).*/, '$1:***') : bare;
  const wrong = (expected: string) => new TypeError(hidden ? unreadable : `address ${JSON.stringify(shown)}: expected ${expected}`);
  const [, place = '', path = ''] = /^([^/?]*)\/?([^?]*)/.exec(typed)!;
  if (path !== '' && path !== '0') throw wrong('no path: there is one database, number 0');
  const [host, port] = split(place, wrong);
  if (port !== '' && !(/^\d+$/.test(port) && Number(port) >= 1 && Number(port) <= 65535)) throw wrong('a port of 1 to 65535');
  if (!isHost(host)) throw wrong('a host: a name or an IP address');
  const [ip, zone] = host.split('%', 2) as [string, string?];
  return { host: ip.toLowerCase() + (zone === undefined ? '' : `%${zone.replace(/^25(?=.)/, '')}`), port: Number(port || otherwise) };
}

/** Of an IPv6 address, the brackets may be left out if no port follows. */
function split(place: string, wrong: (expected: string) => Error): [host: string, port: string] {
  if (place.startsWith('[')) {
    const [, ip = '', port = ''] = /^\[([^\]]*)\](?::(.*))?$/.exec(place) ?? [];
    if (!isIPv6(ip)) throw wrong('an IPv6 address in brackets, then a colon and the port, as in [::1]:9090');
    return [ip, port];
  }
  const colon = place.lastIndexOf(':');
  if (colon < 0) return [place, ''];
  const [host, port] = [place.slice(0, colon), place.slice(colon + 1)];
  if (isIPv6(host) && /^\d*$/.test(port)) throw wrong('brackets around the IPv6 address, as in [::1]:9090');
  if (isIPv6(place)) return [place, ''];
  return [host === '' && port !== '' ? 'localhost' : host, port];
}

/** What ends in a number is no name, but a wrong IPv4 address. */
const isHost = (host: string): boolean => isIP(host) !== 0 || (/^[\p{L}\p{N}_-]+(\.[\p{L}\p{N}_-]+)*\.?$/u.test(host) && !/(^|\.)\d+$/.test(host));
