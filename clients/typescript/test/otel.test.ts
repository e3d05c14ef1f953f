// The spans that the real SDK of OpenTelemetry gets.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import { trace } from '@opentelemetry/api';
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-node';
import { SierraDB, START, type Job } from 'sierradb';
import { tracing } from 'sierradb/otel';
import { Server } from './server.js';

const spans = new InMemorySpanExporter();
new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(spans)] }).register();

test('a request and its failing handler', async (t) => {
  const [node] = await Server.cluster(t, 1);
  const db = new SierraDB(node!.url, { tracing });
  t.after(() => db.close());
  await db.createGroup('g', { from: START, tries: 1 });
  const request = await trace.getTracer('test').startActiveSpan('request', async (span) => {
    await db.once(randomUUID()).decideStream('a', () => [{ stream: 'a', name: 'Placed' }]);
    return span.spanContext().spanId;
  });
  await db.work('g', () => db.append('a', 'Paid', {}, { expected: 7 }), { untilEnd: true, onError: () => {} });
  const [decide, append, handler] = spans.getFinishedSpans();
  assert.deepEqual([decide!.parentSpanContext?.spanId, handler!.parentSpanContext?.spanId, handler!.links[0]?.context.spanId], [request, request, request]);
  assert.deepEqual([append!.attributes['db.system.name'], append!.attributes['error.type']], ['sierradb', 'WRONGVER']);
  assert.deepEqual([handler!.attributes['messaging.operation.name'], handler!.attributes['error.type']], ['process', 'WRONGVER']);
});

test('a span has the text of an error only on request', async (t) => {
  const { url } = await Server.start(t);
  for (const logErrorTexts of [false, true]) {
    const db = new SierraDB(url, { tracing, logErrorTexts });
    t.after(() => db.close());
    await db.append('a', 'Placed');
    await db.createGroup(`g-${logErrorTexts}`, { from: START, tries: 1 });
    spans.reset();
    const decider = () => assert.fail('secret\n    at secret (secret.js:1:1)');
    await db.work(`g-${logErrorTexts}`, () => db.decideStream('a', decider), { untilEnd: true, onError() {} });
    const texts = spans.getFinishedSpans().map((span) => JSON.stringify([span.status, span.events, span.attributes]));
    assert.ok(texts.length >= 2);
    for (const text of texts) {
      assert.equal(text.includes('secret'), logErrorTexts);
      assert.match(text, /AssertionError at otel/);
    }
  }
});

test('a traceparent that W3C forbids begins a trace', async () => {
  const ids = `${'a'.repeat(32)}-${'b'.repeat(16)}-01`;
  for (const [traceparent, isValid] of [[`00-${ids}`, true], [`01-${ids}-x`, true], [`00-${ids}-x`, false], [`ff-${ids}`, false]] as const) {
    await tracing.wrap('g', {} as Job, { traceparent }, () => Promise.resolve());
    assert.equal(spans.getFinishedSpans().at(-1)?.parentSpanContext !== undefined, isValid, traceparent);
  }
});
