/**
 * Checks that a checkpoint has passed no event which a read model wants. docs/internals/positions.md has the rules.
 *
 * The checkpoint of an exhaustive model lists the types of which it has skipped no event. Any other has only a digest of its filter, so
 * the client asks a node which smaller filter would fit.
 */
import { createHash } from 'node:crypto';
import { Backlog } from './backlog.js';
import type { Connection } from './connection.js';
import { SierraError } from './errors.js';
import { described, type Undecoded } from './event.js';
import type { Word } from './link.js';
import type { ModelState } from './model-state.js';
import { digestOf, refilter, splitCheckpoint, TYPES, withDigest } from './position.js';

const triesMax = 300; // enough for one of 300 names, two of 24, three of 12, or all of 8
const rebuild = 'rebuild it under a new name';

/**
 * A checkpoint from which this instance may go on. The filter of the model takes its `position`. `types` are hashes, and `digest` is that
 * of a filter with names, while an exhaustive model keeps that form.
 */
export type Checked = { stored: string; position: string; types: string[]; digest?: string };

const hashOf = (name: string): string => createHash('sha256').update(name).digest('hex').slice(0, 8);

export class FilterCheck {
  readonly #model: ModelState;
  readonly #gained = new Map<string, string[] | undefined>(); // by the form and digest of a checkpoint
  readonly #searched = new Map<string, string>(); // by a list of names, a position before which they have no event

  constructor(model: ModelState) {
    this.#model = model;
  }

  /** Throws INVALIDARG with the remedy unless the model may go on from a checkpoint. */
  async check(stored: string, node = this.#model.probes, partitions = '*'): Promise<Checked> {
    const { isExhaustive, names } = this.#model.projector;
    const { listed, position } = splitCheckpoint(stored);
    if (listed && !isExhaustive) throw this.#refusal(`has the checkpoint of an exhaustive model: remove ignoreOthers(), or ${rebuild}`);
    const [plain, digest] = [refilter(position), digestOf(position)];
    const form = listed ? TYPES + digest : digest;
    if (!this.#gained.has(form)) this.#gained.set(form, digest ? await this.#findGained(node, partitions, position, Boolean(listed)) : []);
    const found = this.#gained.get(form);
    if (!found) throw this.#refusal(`has a filter that has changed since its checkpoint was stored: ${rebuild}`);
    const gained = listed ? names.filter((name) => !listed.includes(hashOf(name))) : found;
    if (gained.length > 0) await this.#checkGained(node, gained, position, plain);
    if (listed || !isExhaustive || !digest) return { stored, position, types: listed ?? [] };
    return { stored, position: plain, types: names.filter((name) => !gained.includes(name)).map(hashOf), digest };
  }

  /** The checkpoint after a batch. */
  after(before: Checked, events: Undecoded[], position: string): Checked {
    const { isExhaustive, names } = this.#model.projector;
    if (!isExhaustive) return { stored: position, position, types: [] };
    const [handled, met] = [names.map(hashOf), [...new Set(events.map((e) => e.name))].map(hashOf)];
    // A release that ignores other types can still go on from this form.
    if (before.digest && met.every((hash) => before.types.includes(hash) || !handled.includes(hash))) {
      return { ...before, stored: withDigest(position, before.digest), position };
    }
    // A type that only other instances handle stays until this one skips it.
    const types = [...new Set([...before.types.filter((hash) => !met.includes(hash)), ...handled])].sort();
    return { stored: `${TYPES}${types.join()} ${position}`, position, types };
  }

  async #checkGained(node: Connection, gained: string[], position: string, plain: string): Promise<void> {
    const list = gained.join(', ');
    const change = `has gained ${list}, and its checkpoint has passed`;
    const start = this.#searched.get(list) ?? '';
    const passed = start !== plain && (await this.#firstEvent(node, gained, start, plain));
    if (passed) throw this.#refusal(`${change} ${described(passed)}, and has skipped that or another of its type: ${rebuild}`);
    this.#searched.set(list, plain);
    if (this.#model.projector.isExhaustive) return;
    // The statement changes nothing once an old instance has moved the checkpoint, perhaps past such an event.
    throw this.#refusal(`${change} no such event. To keep its tables, use a projection without ignoreOthers(), or stop its old instances, and run: `
      + `UPDATE sierradb_checkpoints SET position = '${plain}' WHERE name = '${this.#model.checkpoint.name}' AND position = '${position}'`);
  }

  /** The names without which the filter fits a position. */
  async #findGained(node: Connection, partitions: string, position: string, isListed: boolean): Promise<string[] | undefined> {
    const { projector } = this.#model;
    if (await this.#fits(node, partitions, isListed ? projector.filter : projector.filterWithout([]), position)) return [];
    if (isListed) return undefined;
    let unused = projector.names; // only a name without an earlier event can be gained without a rebuild
    while (unused.length > 0) {
      const e = await this.#firstEvent(node, unused, '', refilter(position));
      if (!e) break;
      unused = unused.filter((name) => name !== e.name);
    }
    for (const gained of [...subsetsOf(unused), ...subsetsOf(projector.names)]) {
      if (await this.#fits(node, partitions, projector.filterWithout(gained), position)) return gained;
    }
    return undefined;
  }

  /** It asks only for the caller's partitions, since a wait for one stream must not need the other buckets. */
  async #fits(node: Connection, partitions: string, filter: Word[], position: string): Promise<boolean> {
    try {
      await node.ask(['EPREAD', partitions, 'FROM', position, ...filter, 'COUNT', 0]);
      return true;
    } catch (e) {
      if (e instanceof SierraError && e.message.includes('another PREFIX, EVENTS or TAG')) return false;
      throw e;
    }
  }

  async #firstEvent(node: Connection, names: string[], start: string, end: string): Promise<Undecoded | undefined> {
    const backlog = await new Backlog(this.#model, '*', node, this.#model.projector.filterOfOnly(names), end).readEnds();
    backlog.allowsDeleted = true; // these events lie before the checkpoint
    return backlog.search(start);
  }

  #refusal(text: string): SierraError {
    return new SierraError(`INVALIDARG the read model ${this.#model.checkpoint.name} ${text}`);
  }
}

/** The smallest subsets of some sorted names. */
function subsetsOf(names: string[]): string[][] {
  const subsets: string[][] = [[]];
  for (let i = 0; i < subsets.length && subsets.length <= triesMax; i++) {
    const smaller = subsets[i]!;
    subsets.push(...names.filter((name) => name > (smaller.at(-1) ?? '')).map((name) => [...smaller, name]));
  }
  return subsets.slice(1, triesMax + 1);
}
