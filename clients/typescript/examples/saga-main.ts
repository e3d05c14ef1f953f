/**
 * Runs saga.ts. The programs of all four languages take the same arguments, and can share a store.
 *
 *     node saga-main.js pay REQUEST_UUID CENTS     request one payment
 *     node saga-main.js work [GROUP...]            work on charge, expire and refund, or on the named groups, until it is killed
 *
 * SIERRADB has the addresses of the nodes, and BANK the base URL of the bank. A payment expires after EXPIRE_MS, 600000, and a lease
 * after LEASE_MS, 30000. With SPANS=1, each finished span is printed as a line of JSON.
 *
 * The bank answers `POST /charge` of {"key","cents"} with {"ok":true}, {"ok":false} or {"retryAt":MILLISECONDS_SINCE_1970}, and
 * `POST /refund` of {"key"} with {}. In both, the key is the id of the payment's stream.
 */
import { SpanKind, trace } from '@opentelemetry/api';
import { NodeTracerProvider, type ReadableSpan } from '@opentelemetry/sdk-trace-node';
import { SierraDB } from 'sierradb';
import { tracing } from 'sierradb/otel';
import { createGroups, handlers, pay, type Bank } from './saga.js';

const { SIERRADB, BANK, EXPIRE_MS = '600000', LEASE_MS = '30000', SPANS } = process.env;
const usage = 'usage: saga-main.js pay REQUEST_UUID CENTS, or with BANK set: saga-main.js work [charge|expire|refund]...';

async function post<Reply>(path: string, body: object): Promise<Reply> {
  const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) };
  const response = await fetch(`${BANK}${path}`, { ...request, signal: AbortSignal.timeout(30_000) });
  if (!response.ok) throw new Error(`the bank has answered ${path} with ${response.status}`);
  return (await response.json()) as Reply;
}

const bank: Bank = {
  charge: (key, cents) => post('/charge', { key, cents }),
  refund: (key) => post('/refund', { key }),
};

function printSpans(): void {
  const onEnd = (span: ReadableSpan) => {
    if (span.kind === SpanKind.CLIENT) return; // only the steps of the saga are printed
    const { traceId, spanId } = span.spanContext();
    console.log(JSON.stringify({ trace: traceId, span: spanId, parent: span.parentSpanContext?.spanId ?? '', name: span.name }));
  };
  const nothing = () => Promise.resolve();
  new NodeTracerProvider({ spanProcessors: [{ onStart: () => {}, onEnd, forceFlush: nothing, shutdown: nothing }] }).register();
}

async function work(db: SierraDB, named: string[]): Promise<void> {
  const all = handlers(db, bank);
  if (!BANK || named.some((group) => !Object.hasOwn(all, group))) throw new Error(usage);
  await createGroups(db, { milliseconds: Number(EXPIRE_MS) }, Number(LEASE_MS));
  const chosen = Object.entries(all).filter(([group]) => named.length === 0 || named.includes(group));
  await Promise.all(chosen.map(([group, handle]) => db.work(group, handle)));
}

async function main(db: SierraDB, [command, ...words]: string[]): Promise<void> {
  const [request = '', cents = ''] = words;
  if (command !== 'work' && !(command === 'pay' && words.length === 2 && /^\d+$/.test(cents))) throw new Error(usage);
  if (SPANS === '1') printSpans();
  await db.waitForCluster({ minutes: 1 });
  if (command === 'work') return work(db, words);
  await trace.getTracer('saga').startActiveSpan('pay', (span) => pay(db, request, Number(cents)).finally(() => span.end()));
}

const client = new SierraDB(SIERRADB, { tracing, correlationTag: true });
void main(client, process.argv.slice(2)).finally(() => client.close());
