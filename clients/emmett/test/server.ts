import { execFileSync, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const binary = process.env.SIERRADB ?? 'sierradb';

/** A free address whose port neither outgoing connections nor the other test suites take. */
async function freeAddress(): Promise<string> {
  for (;;) {
    const port = 9100 + Math.floor(Math.random() * 800);
    const free = createServer();
    try {
      await once(free.listen(port, '127.0.0.1'), 'listening');
    } catch {
      continue; // taken
    }
    await once(free.close(), 'close');
    return `127.0.0.1:${port}`;
  }
}

/** A real node on a loopback port. SIERRADB names its binary. */
export class Server {
  private readonly dir = mkdtempSync(join(tmpdir(), 'sierradb-'));
  private process: ChildProcess | undefined;

  private constructor(readonly address: string) {}

  static async start(): Promise<Server> {
    const server = new Server(await freeAddress());
    server.serve('data');
    return server;
  }

  /** Throws unless the files have lost all that was erased up to a position. */
  verifyErased(position: string): void {
    execFileSync(binary, ['verify', '--dir', join(this.dir, 'data'), '--erased', position], { stdio: 'pipe' });
  }

  backup(): void {
    execFileSync(binary, ['backup', '--dir', join(this.dir, 'data'), join(this.dir, 'backup')], { stdio: 'pipe' });
  }

  /** Serves the backup in place of the node that was killed. */
  restore(): void {
    execFileSync(binary, ['restore', join(this.dir, 'backup'), join(this.dir, 'restored')], { stdio: 'pipe' });
    this.serve('restored');
  }

  async kill(): Promise<void> {
    const running = this.process;
    if (!running) return;
    this.process = undefined;
    running.kill('SIGKILL');
    await once(running, 'exit');
  }

  async close(): Promise<void> {
    await this.kill();
    rmSync(this.dir, { recursive: true });
  }

  private serve(folder: string): void {
    this.process = spawn(binary, ['--dir', join(this.dir, folder), '--client-address', this.address, '--log', 'error'], { stdio: 'inherit' });
    execFileSync(binary, ['status', this.address, '--wait', '60s']);
  }
}
