import type { Undecoded } from './event.js';
import { LATEST } from './follow.js';
import type { ModelPage, ModelState } from './model-state.js';
import type { Reply } from './page.js';
import { placesOf } from './position.js';

const pageSize = 100;

/** The events that a runner reads at once. It applies none of them if the page passes over a trim. */
export const batchSize = 1000;

/** The events that existed at one moment, and that a read model may still lack. */
export class Backlog {
  ends: bigint[] = []; // by bucket
  isExact = false; // each end is that of a selected event, which the checkpoint reaches unless it is deleted
  allowsDeleted: boolean;
  first: Undecoded | undefined; // the first that was missing at the last search

  /** `until` may be a position without a filter, which a node translates after a split of the buckets. */
  constructor(readonly model: ModelState, readonly partitions = '*', readonly node = model.probes, readonly filter = model.projector.filter, readonly until: string = LATEST) {
    this.allowsDeleted = model.projector.allowDeleted;
  }

  copy(): Backlog {
    return Object.assign(new Backlog(this.model), this);
  }

  /** Finds what the model lacks now. Unless that is more than a page, it asks each bucket once. */
  measure(): Promise<this> {
    return this.model.fromCheckpoint(this.partitions, (position) => this.#measureFrom(position));
  }

  async #measureFrom(position: string): Promise<this> {
    const page = await this.#read(this.partitions, position, pageSize);
    if (page.more) {
      await this.readEnds();
      await this.search(position);
      return this;
    }
    this.ends = placesOf(page.position).fill(0n);
    this.isExact = true;
    for (const e of page.events.filter(this.model.projector.selects)) {
      this.first ??= e;
      this.ends[this.#bucketOf(e.partition)] = this.#placeOf(e);
    }
    return this;
  }

  /** Takes the present end of each bucket, or its place in `until`. */
  async readEnds(): Promise<this> {
    const reply = await this.node.ask<Reply>(['EPREAD', this.partitions, 'FROM', this.until, 'COUNT', 0]);
    this.ends = placesOf(reply.position.toString());
    this.isExact = false;
    return this;
  }

  /**
   * The first event between a checkpoint and the ends. It leaves out each bucket that it has read to its end, so that later
   * appends can't prolong the search. Its first read asks for `firstCount` events.
   */
  async search(
    checkpoint: string, firstCount = 1, counts = this.model.projector.selects,
  ): Promise<Undecoded | undefined> {
    let unread: number[] | undefined; // partitions
    for (let at = checkpoint, count = firstCount; ; count = pageSize) {
      const page = await this.#read(unread?.join() ?? this.partitions, at, count);
      const places = placesOf(page.position);
      // After a split of the buckets, the new ends cover all that the old ones did.
      if (places.length !== this.ends.length) return (await this.readEnds()).search(checkpoint, firstCount, counts);
      const missing = page.events.find((e) => counts(e) && this.#placeOf(e) <= this.ends[this.#bucketOf(e.partition)]!);
      at = page.position;
      if (missing || !page.more || this.isReachedBy(at)) {
        this.first = missing;
        return missing;
      }
      if (this.partitions !== '*') continue;
      unread ??= [...Array((await this.node.ask<{ num_partitions: number }>(['HELLO'])).num_partitions).keys()];
      unread = unread.filter((partition) => places[this.#bucketOf(partition)]! < this.ends[this.#bucketOf(partition)]!);
    }
  }

  isReachedBy(position: string): boolean {
    const places = position ? placesOf(position) : [];
    return places.length === this.ends.length && this.ends.every((end, bucket) => places[bucket]! >= end);
  }

  mayEndBefore(position: string): boolean {
    const places = placesOf(position);
    return places.length !== this.ends.length || this.ends.some((end, bucket) => places[bucket]! > end);
  }

  #read(partitions: string, at: string, count: number): Promise<ModelPage> {
    return this.model.read(this.node, partitions, at, [...this.filter, 'COUNT', count], this.allowsDeleted);
  }

  #bucketOf(partition: number): number {
    return partition % this.ends.length;
  }

  #placeOf(e: Undecoded): bigint {
    return placesOf(e.position)[this.#bucketOf(e.partition)]!;
  }
}
