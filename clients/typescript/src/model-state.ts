/** What the instances of a read model in one process share. */
import { changeOf, isChangedFilter } from './changed-filter.js';
import type { Checkpoint } from './checkpoint.js';
import type { Connection } from './connection.js';
import { SierraError } from './errors.js';
import type { Undecoded } from './event.js';
import type { Word } from './link.js';
import { eventsOf, type Reply } from './page.js';
import type { Projector } from './projection.js';

/** A node does not take a connection with such a name for a reader that falls behind. */
export const probeName = 'read-models:probe';

export const described = (e: Undecoded): string => `the event ${e.id} (${e.name}, version ${e.version} of ${e.stream})`;

export class ModelState {
  failure: string | undefined; // of the last try in this process
  #change: { at: string; text: Promise<string> } | undefined; // of the filter, which only the first refusal of a checkpoint looks for

  constructor(
    readonly checkpoint: Checkpoint,
    readonly projector: Projector,
    /** Is open for as long as the client is. */
    readonly probes: Connection,
    /** Lends a connection that has the model's name. */
    readonly connect: <T>(use: (own: Connection) => Promise<T>) => Promise<T>,
  ) {}

  async read(from: Connection, partitions: string, at: string, ...options: Word[]): Promise<{ events: Undecoded[]; position: string; more: boolean }> {
    try {
      const reply = await from.askPage<Reply>(['EPREAD', partitions, 'FROM', at || 0, ...this.projector.filter, ...options], ['PACKED', 'WITHPOSITIONS']);
      return { events: eventsOf(reply), position: reply.position.toString(), more: reply.has_more };
    } catch (e) {
      if (!isChangedFilter(e)) throw e;
      const { name } = this.checkpoint;
      if (this.#change?.at !== at) this.#change = { at, text: changeOf(this.probes, this.projector, name, at) };
      throw Object.assign(new SierraError(`INVALIDARG the filter of the read model ${name} ${await this.#change.text}`), { cause: e });
    }
  }
}
