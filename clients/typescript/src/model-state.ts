/** What the instances of a read model in one process share, and the search for what the model lacks. */
import type { Checkpoint } from './checkpoint.js';
import type { Connection } from './connection.js';
import type { Undecoded } from './event.js';
import { LATEST } from './follow.js';
import type { Word } from './link.js';
import { eventsOf, type Reply } from './page.js';
import { placesOf } from './position.js';
import type { Projector } from './projection.js';

/** A node does not take a connection with such a name for a reader that falls behind. */
export const probeName = 'read-models:probe';

export const described = (e: Undecoded): string => `the event ${e.id} (${e.name}, version ${e.version} of ${e.stream})`;

export class ModelState {
  failure: string | undefined; // of the last try in this process

  constructor(
    readonly checkpoint: Checkpoint,
    readonly projector: Projector,
    /** Is open for as long as the client is. */
    readonly probes: Connection,
    /** Lends a connection that has the model's name. */
    readonly connect: <T>(use: (own: Connection) => Promise<T>) => Promise<T>,
  ) {}

  async read(from: Connection, partitions: string, at: string, ...options: Word[]): Promise<{ events: Undecoded[]; position: string; more: boolean }> {
    const reply = await from.askPage<Reply>(['EPREAD', partitions, 'FROM', at || 0, ...this.projector.filter, ...options], ['PACKED', 'WITHPOSITIONS']);
    return { events: eventsOf(reply), position: reply.position.toString(), more: reply.has_more };
  }

  /** The present end of each bucket. */
  async ends(): Promise<bigint[]> {
    return placesOf((await this.probes.ask<Reply>(['EPREAD', '*', 'FROM', LATEST, 'COUNT', 0])).position.toString());
  }

  /**
   * The first event between the checkpoint and the ends. It leaves out each bucket that it has read to its end, so that later
   * appends can't prolong the search.
   */
  async firstMissing(ends: bigint[], counts = this.projector.selects): Promise<Undecoded | undefined> {
    const bucketOf = (partition: number) => partition % ends.length;
    const isDue = (e: Undecoded) => placesOf(e.position)[bucketOf(e.partition)]! <= ends[bucketOf(e.partition)]!;
    let at = await this.checkpoint.load();
    let unread: number[] | undefined; // partitions
    while (unread?.length !== 0) {
      const page = await this.read(this.probes, unread?.join() ?? '*', at, 'COUNT', unread ? 100 : 1);
      const missing = page.events.find((e) => counts(e) && isDue(e));
      if (missing || !page.more) return missing;
      const places = placesOf(page.position);
      unread ??= [...Array((await this.probes.ask<{ num_partitions: number }>(['HELLO'])).num_partitions).keys()];
      unread = unread.filter((partition) => places[bucketOf(partition)]! < ends[bucketOf(partition)]!);
      at = page.position;
    }
    return undefined;
  }
}
