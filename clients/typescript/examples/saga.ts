/** A payment that is charged, declined, or expired and perhaps refunded. saga-main.ts runs it. */
import { Aggregate, eventType, json, Later, START, type Duration, type Job, type SierraDB } from 'sierradb';

/** Every handler may run twice, so the bank must repeat its first final answer for a key, also a refusal. */
export type Bank = {
  charge(key: string, cents: number): Promise<{ ok?: boolean; retryAt?: number }>;
  refund(key: string): Promise<unknown>;
};

const Requested = eventType('Requested', json<{ cents: number }>());

export const pay = (db: SierraDB, request: string, cents: number) =>
  db.once(request).commit([Requested.new(`payment-${request.toLowerCase()}`, { cents })]);

export async function createGroups(db: SierraDB, after: Duration, timeout = 30_000) {
  await db.createGroup('charge', { from: START, prefix: 'payment-', events: ['Requested'], timeout }); // the outbox
  await db.createGroup('expire', { from: START, prefix: 'payment-', events: ['Requested'], timeout, after });
  await db.createGroup('refund', { from: START, prefix: 'payment-', events: ['ChargedLate'], timeout });
}

const aggregate = new Aggregate({ initial: 'None', evolve: (_, e) => e.name });
const settle = (db: SierraDB, job: Job, next: Record<string, string>) =>
  db.once(job).decideStream(job.stream, (last) => (next[last] ? [{ stream: job.stream, name: next[last] }] : []), { aggregate });

export const handlers = (db: SierraDB, bank: Bank) => ({
  charge: async (job: Job) => { // also after Expired: an earlier try may have charged
    const reply = await bank.charge(job.stream, Requested.read(job).cents);
    if (reply.retryAt) throw new Later(reply.retryAt);
    await settle(db, job, reply.ok ? { Requested: 'Charged', Expired: 'ChargedLate' } : { Requested: 'Declined' });
  },
  expire: (job: Job) => settle(db, job, { Requested: 'Expired' }), // nothing to cancel: it looks at the state
  refund: async (job: Job) => {
    await bank.refund(job.stream);
    await settle(db, job, { ChargedLate: 'Refunded' });
  },
});
