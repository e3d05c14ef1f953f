/** Explains why a node refuses the checkpoint of a read model whose filter has changed. */
import type { Connection } from './connection.js';
import { SierraError } from './errors.js';
import type { Projector } from './projection.js';

export const isChangedFilter = (e: unknown): boolean =>
  e instanceof SierraError && e.code === 'INVALIDARG' && e.message.includes('another PREFIX, EVENTS or TAG');

/** A checkpoint has only a digest of its filter. So the node is asked whether that fits the present filter without one of its names. */
export async function changeOf(node: Connection, projector: Projector, checkpoint: string): Promise<string> {
  const fits = (name: string) => node.ask(['EPREAD', '*', 'FROM', checkpoint, ...projector.filterWithout(name), 'COUNT', 0]).then(() => true, () => false);
  for (const name of projector.names) {
    if (await fits(name)) return `has gained ${name}`;
  }
  return projector.names.length > 0 ? `has changed, and now has ${projector.names.join(', ')}` : 'has changed';
}

export function changedFilter(model: string, change: string, cause: unknown): SierraError {
  const text = `INVALIDARG the filter of the read model ${model} ${change}, so its checkpoint does not fit. Rebuild the model under a new name. ` +
    'Or, if no event of an added type is stored yet, stop all instances, and store refilter(position) in its row of sierradb_checkpoints';
  return Object.assign(new SierraError(text), { cause });
}
