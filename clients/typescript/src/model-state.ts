/** What the instances of a read model in one process share. */
import { FilterCheck } from './changed-filter.js';
import type { Checkpoint } from './checkpoint.js';
import type { Connection } from './connection.js';
import { IncompleteHistory } from './errors.js';
import type { Undecoded } from './event.js';
import type { Word } from './link.js';
import { eventsOf, type Reply } from './page.js';
import type { Projector } from './projection.js';

/** A node does not take a connection with such a name for a reader that falls behind. */
export const probeName = 'read-models:probe';

export type ModelPage = { events: Undecoded[]; position: string; more: boolean };

export class ModelState {
  failure: string | undefined; // of the last try in this process
  /** Whether the last batch that this process knows of was its own. */
  isLeading = false;
  /** Each gets the position after each batch that this process commits. */
  readonly listeners = new Set<(position: string) => void>();
  readonly filterCheck: FilterCheck = new FilterCheck(this);

  constructor(
    readonly checkpoint: Checkpoint,
    readonly projector: Projector,
    /** Is open for as long as the client is. */
    readonly probes: Connection,
    /** Lends a connection that has the model's name. */
    readonly connect: <T>(use: (own: Connection) => Promise<T>) => Promise<T>,
  ) {}

  /** Loads and checks the checkpoint. */
  async position(partitions = '*'): Promise<string> {
    return (await this.filterCheck.check((await this.checkpoint.read()).position, this.probes, partitions)).position;
  }

  /** Calls `read` with the checkpoint. An instance may apply events just before their trim, and then misses none. */
  async fromCheckpoint<T>(partitions: string, read: (position: string) => Promise<T>): Promise<T> {
    for (let position = await this.position(partitions); ; ) {
      try {
        return await read(position);
      } catch (e) {
        const later = e instanceof IncompleteHistory ? await this.position(partitions) : position;
        if (later === position) throw e;
        position = later;
      }
    }
  }

  /** Throws `IncompleteHistory` if the page passes over trimmed events, unless `allowDeleted`. */
  async read(
    from: Connection, partitions: string, at: string, options: Word[], allowDeleted: boolean,
  ): Promise<ModelPage> {
    const words = ['EPREAD', partitions, 'FROM', at || 0, ...options, 'PACKED', 'WITHPOSITIONS'];
    const reply = await from.ask<Reply>(allowDeleted ? words : [...words, 'WITHTRIMMED']);
    if (reply.trimmed) {
      const what =
        `the read model ${this.checkpoint.name} lacks trimmed events of the stream "${String(reply.trimmed)}"`;
      throw new IncompleteHistory(what, 'give the model allowDeleted: true');
    }
    return { events: eventsOf(reply), position: reply.position.toString(), more: reply.has_more };
  }
}
