import { Later, on, worker, START, type Duration, type SierraDB } from 'sierradb';
import { courses, release } from './decisions.js';
import { CustomerLeft, idOf, prefixes, SeatReserved } from './events.js';

/** Creates the consumer groups, which all instances of the service share, and returns their running workers. */
export async function startWorkers(db: SierraDB, timeToPay: Duration, signal: AbortSignal): Promise<Promise<void>[]> {
  // The group delivers each reservation after the time to pay. Nothing cancels that: the decision looks at the state.
  const releasing = worker(on(SeatReserved, (job, e) =>
    db.once(job).decideStream(e.stream, (course) => release(course, e.data.reservation), { aggregate: courses })));
  // The call takes seconds or minutes, and must be repeated until it succeeds, so it is a job.
  const forgetting = worker(on(CustomerLeft, (_, e) => db.forget(prefixes.customer + idOf(e.stream), { signal }).catch((error: unknown) => {
    throw signal.aborted ? new Later(new Date()) : error; // at a stop, the job goes back to the group, and uses no try
  })));

  await db.createGroup('release', { from: START, prefix: prefixes.course, events: releasing.names, after: timeToPay });
  await db.createGroup('forget', { from: START, prefix: prefixes.departure, events: forgetting.names });
  return [db.work('release', releasing, { signal }), db.work('forget', forgetting, { signal })];
}
