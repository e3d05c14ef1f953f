/** What a developer's machine needs in place of a cluster and a secret. */
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer, type AddressInfo } from 'node:net';
import { join, resolve } from 'node:path';

export function localSecret(data: string): string {
  const file = join(data, 'secret');
  if (!existsSync(file)) writeFileSync(file, randomBytes(32).toString('hex'), { mode: 0o600 });
  return readFileSync(file, 'utf8');
}

/** Starts `sierradb` from the PATH, or else builds it from this clone. */
export async function localServer(data: string): Promise<{ address: string; stop: () => Promise<unknown> }> {
  let program = 'sierradb';
  if (spawnSync(program, ['--version']).error) {
    program = resolve(data, 'sierradb');
    execFileSync('go', ['build', '-o', program, './cmd/sierradb'], { cwd: new URL('../../..', import.meta.url), stdio: 'inherit' });
  }
  const probe = createServer().listen(0, '127.0.0.1');
  await once(probe, 'listening');
  const address = `127.0.0.1:${(probe.address() as AddressInfo).port}`;
  await once(probe.close(), 'close');
  // The server has a process group of its own, so that Ctrl-C does not stop it before the service has finished.
  const flags = ['--dir', join(data, 'store'), '--client-address', address, '--log', 'warn'];
  const server = spawn(program, flags, { stdio: ['ignore', 'ignore', 'inherit'], detached: true });
  const ended = once(server, 'exit');
  server.on('exit', (code) => code && process.exit(code)); // its log has said why
  process.on('exit', () => server.kill());
  const stop = () => {
    server.kill();
    return ended;
  };
  return { address, stop };
}
