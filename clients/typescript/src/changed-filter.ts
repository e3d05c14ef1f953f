/** Explains why a node refuses the checkpoint of a read model whose filter has changed. */
import type { Connection } from './connection.js';
import { SierraError } from './errors.js';
import { eventsOf, type Reply } from './page.js';
import { unfiltered } from './position.js';
import type { Projector } from './projection.js';

const triesMax = 200;

export const isChangedFilter = (e: unknown): boolean =>
  e instanceof SierraError && e.code === 'INVALIDARG' && e.message.includes('another PREFIX, EVENTS or TAG');

/** Says how the filter has changed, and what to do. */
export async function changeOf(node: Connection, projector: Projector, model: string, checkpoint: string): Promise<string> {
  const added = await addedNames(node, projector, checkpoint);
  if (!added) return 'has changed since its checkpoint was stored: rebuild it under a new name';
  const change = `has gained ${added.join(', ')}, and its checkpoint`;
  const converted = unfiltered(checkpoint);
  if (await mayHavePassed(node, projector, added, converted).catch(() => true)) return `${change} may have passed such events: rebuild it under a new name`;
  // The statement changes nothing once an old instance has moved the checkpoint, perhaps past such an event.
  return `${change} has passed no such event. To keep its tables, stop its old instances, and run: ` +
    `UPDATE sierradb_checkpoints SET position = '${converted}' WHERE name = '${model}' AND position = '${checkpoint}'`;
}

/** A checkpoint has only a digest of its filter. So the node is asked whether that fits the present filter without one or two of its names. */
async function addedNames(node: Connection, projector: Projector, checkpoint: string): Promise<string[] | undefined> {
  const { names } = projector;
  const pairs = names.flatMap((first, i) => names.slice(i + 1).map((second) => [first, second]));
  for (const added of [...names.map((name) => [name]), ...pairs].slice(0, triesMax)) {
    if (await node.ask(['EPREAD', '*', 'FROM', checkpoint, ...projector.filterWithout(added), 'COUNT', 0]).then(() => true, () => false)) return added;
  }
  return undefined;
}

/** The result is false only if one page has all events with some names, and each of them follows a position. */
async function mayHavePassed(node: Connection, projector: Projector, names: string[], position: string): Promise<boolean> {
  const read = (from: string) =>
    node.askPage<Reply>(['EPREAD', '*', 'FROM', from, ...projector.filterOfOnly(names), 'COUNT', 1000, 'BLOCK', 1], ['PACKED', 'WITHPOSITIONS']);
  const all = await read('0');
  if (all.has_more) return true;
  const ahead = new Set(eventsOf(await read(position)).map((e) => e.id));
  return eventsOf(all).some((e) => !ahead.has(e.id));
}
