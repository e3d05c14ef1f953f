import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { SierraDB } from 'sierradb';
import { catalogOf, migrations } from './catalog.js';
import { createApp } from './http.js';
import { localSecret, localServer } from './local.js';
import { addRoutes } from './routes.js';
import { openPostgres, openSqlite, type Storage } from './storage.js';
import { startWorkers } from './workers.js';

const { PORT, SIERRADB, DATABASE_URL, SECRET, PAYMENT_SECONDS } = process.env;
const data = process.env.DATA || 'data';
if (SIERRADB && !SECRET) throw new Error('with SIERRADB, set SECRET to the key that all instances share');
mkdirSync(data, { recursive: true, mode: 0o700 });

const stopping = new AbortController();
const stopped = once(stopping.signal, 'abort');
let onSignal = (): void => process.exit(); // until there is something to finish
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => onSignal());

const local = SIERRADB ? undefined : await localServer(data);
const db = new SierraDB(local?.address ?? SIERRADB);
await db.waitForCluster({ minutes: 1 });

async function serve<Tx>(storage: Storage<Tx>): Promise<void> {
  const catalog = catalogOf(db, storage);
  const workers = await startWorkers(db, { seconds: Number(PAYMENT_SECONDS || 600) }, stopping.signal);
  const background = Promise.all([catalog.model.run(), ...workers]);
  onSignal = () => stopping.abort();
  const app = createApp();
  addRoutes(app, db, catalog, SECRET || localSecret(data));
  console.log(`listening on ${await app.listen({ host: '127.0.0.1', port: Number(PORT || 8080) })}`);

  // A model or a worker fails only with an error that no retry can cure, and that ends the process.
  await Promise.race([stopped, background]);
  await app.close(); // the last requests may still wait for the model
  await catalog.model.stop();
  await background;
  await storage.close();
}

if (DATABASE_URL) await serve(await openPostgres(DATABASE_URL, migrations));
else await serve(openSqlite(join(data, 'catalog.db'), migrations));
db.close();
await local?.stop();
