import { Later, on, worker, START, type Duration, type SierraDB } from 'sierradb';
import { courses, release } from './decisions.js';
import { CustomerErased, CustomerLeft, idOf, prefixes, SeatReserved } from './events.js';

/** Creates the consumer groups, which all instances of the service share, and returns their running workers. */
export async function startWorkers(db: SierraDB, timeToPay: Duration, signal: AbortSignal): Promise<Promise<void>[]> {
  // The group delivers each reservation after the time to pay. Nothing cancels that: the decision looks at the state.
  const releasing = worker(on(SeatReserved, (job, e) =>
    db.once(job).decideStream(e.stream, (course) => release(course, e.data.reservation), { aggregate: courses })));
  // The erasure must be repeated until it succeeds, so it is a job.
  const forgetting = worker(on(CustomerLeft, async (job, e) => {
    const position = await db.beginForget(prefixes.customer + idOf(e.stream));
    await db.once(job).commit([CustomerErased.new(e.stream, { position })]);
  }));
  // The proof needs every node. It has a group of its own, so that a node that is down holds up no further erasure.
  const proving = worker(on(CustomerErased, async (_, e) => {
    if (!(await db.isForgotten(e.data.position))) throw new Later({ seconds: 2 });
  }));

  await db.createGroup('release', { from: START, prefix: prefixes.course, events: releasing.names, after: timeToPay });
  await db.createGroup('forget', { from: START, prefix: prefixes.departure, events: forgetting.names });
  await db.createGroup('prove', { from: START, prefix: prefixes.departure, events: proving.names });
  return [
    db.work('release', releasing, { signal }),
    db.work('forget', forgetting, { signal }),
    db.work('prove', proving, { signal }),
  ];
}
