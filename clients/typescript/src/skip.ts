/** Moves the checkpoint of a read model past one transaction. */
import { batchSize } from './backlog.js';
import { RunCheckpoint } from './checkpoint.js';
import { SierraError } from './errors.js';
import { described, undecoded, type Stored, type Undecoded } from './event.js';
import { FORGOTTEN } from './forget.js';
import type { ModelState } from './model-state.js';

const remedy = 'give skip the id that STUCK names';

/** Without the notice of `forget`, the tables would keep erased data. */
export const maySkip = (transaction: Undecoded[]): boolean => transaction.every((e) => e.name !== FORGOTTEN);

export async function skip(model: ModelState, id: string): Promise<void> {
  const found = await model.probes.ask<Stored | null>(['EGET', id]);
  if (!found) throw new SierraError(`NOTFOUND there is no event ${id}: ${remedy}`);
  const target = undecoded(found);
  const checkpoint = new RunCheckpoint(model.checkpoint);
  // An instance may meanwhile move the checkpoint past events that the model does not select.
  for (let won = false; !won; ) {
    const stored = await checkpoint.load();
    won = await checkpoint.swap(stored, await checkpointBehind(model, stored, target), function* () {});
  }
  const text = `the read model ${model.checkpoint.name} has skipped the transaction of ${described(target)}`;
  process.emitWarning(text, 'SierraDBWarning');
}

/** The checkpoint after the transaction of an event. It throws unless that is the next one to apply. */
async function checkpointBehind(model: ModelState, stored: string, target: Undecoded): Promise<string> {
  const refusal = (text: string) => new SierraError(`INVALIDARG the read model ${model.checkpoint.name} ${text}`);
  const notBefore = (why: string) =>
    refusal(`does not stand directly before the transaction of ${described(target)}: ${why}; ${remedy}`);
  const at = await model.filterCheck.check(stored);
  const transaction: Undecoded[] = [];
  const passed = new Map<string, Undecoded>(); // one event of each name, since a checkpoint may list types
  for await (const e of eventsFrom(model, at.position)) {
    if (e.transaction === target.transaction) transaction.push(e);
    else if (transaction.length > 0) break;
    else if (model.projector.selects(e)) throw notBefore(`its next event is ${described(e)}`);
    passed.set(e.name, e);
  }
  const last = transaction.at(-1);
  if (!last) throw notBefore('it has passed that event, or does not read it');
  if (!maySkip(transaction)) {
    throw refusal('must not skip the notice Forgotten, or its tables would keep erased data: correct its handler');
  }
  return model.filterCheck.after(at, [...passed.values()], last.position).stored;
}

async function* eventsFrom(model: ModelState, position: string): AsyncGenerator<Undecoded> {
  const { filter, allowDeleted } = model.projector;
  for (let page = { events: [] as Undecoded[], position, more: true }; page.more; ) {
    page = await model.read(model.probes, '*', page.position, [...filter, 'COUNT', batchSize], allowDeleted);
    yield* page.events;
  }
}
