/** The harness of the TypeScript client for the benchmark's table of clients. */
import { connectBaseline } from './baseline.js';
import { input, say, type Request, type Side } from './harness.js';
import { connectSierra, workloadNames } from './sierra.js';

async function main(): Promise<void> {
  say(workloadNames.join(' '));
  const sides = new Map<boolean, Side>();
  for (let line = await input.next(); !line.done; line = await input.next()) {
    const r = JSON.parse(line.value) as Request;
    if (r.workload === 'close') {
      for (const side of sides.values()) side.close();
      sides.clear();
    } else {
      const side = sides.get(r.baseline) ?? (r.baseline ? await connectBaseline(r.address) : connectSierra(r.address));
      sides.set(r.baseline, side);
      await side.run(r);
    }
    say('done');
  }
  process.exit();
}

void main();
