import { brand } from './brand.js';
import { SierraError } from './errors.js';
import type { Event, Events } from './event.js';
import { checkCallback } from './options.js';
import { evolved, watchInitialState } from './state.js';

/** Some matching events, the sequence after them, and whether there may be more. */
export type MatchingPage<E extends Events> = { events: Event<E>[]; next: number; more: boolean; hasPassedTrim: boolean };

/** What a search has found for a decision. `last` is the sequence of the last matching event, or -1. */
export type Basis<Input> = { input: Input; last: number; next: number };

/** Digests of a key and a query: for a state that has all events, and for one that has passed over a trimmed event. */
type Scopes = { whole: string; trimmed: string };

/** Names the last event in a state, and one of its `Scopes`. */
type Checkpoint = { sequence: number; id: string; scope: string };

const checkpointText = /^(\d{1,15}):([-0-9a-f]{36}):([0-9a-f]{16})$/; // the same in the clients of all languages

/** The keys of the methods that only `decide` calls. The package does not export them, but all its copies share them. */
export const inTurn = Symbol.for('sierradb.inTurn');
export const update = Symbol.for('sierradb.update');
export const watchInitial = Symbol.for('sierradb.watchInitial');

/**
 * Holds the state that the events of one query lead to, so that `decide` reads only new events. The cache starts again if
 * its last event is no longer stored, as after a restore, or if it is used with another key or query. It does not notice
 * that events which it already has were deleted. Once it has passed over a trimmed event, it also starts again in each call
 * that does not allow that. Decisions that use one cache take turns. For one stream, use an `Aggregate`.
 *
 * Because decisions take turns, a deciding function must not use its own cache in a further call.
 */
export class Cache<State, E extends Events = Events> {
  readonly #initial: () => State;
  readonly #evolve: (state: State, event: Event<E>) => State;
  #held: { state: State; last: Checkpoint } | undefined;
  #turn: Promise<unknown> = Promise.resolve();

  /**
   * `initial` returns a new state without events. `evolve` returns the state after one more event, and may change the state
   * that it gets.
   */
  constructor(initial: () => State, evolve: (state: State, event: Event<E>) => State) {
    checkCallback('initial', initial ?? false);
    checkCallback('evolve', evolve ?? false);
    this.#initial = initial;
    this.#evolve = evolve;
  }

  /**
   * The state and its checkpoint, for `restore`. Serialize them at once, since the next decision may change the state.
   *
   * If you store the state as JSON, it must come back unchanged, which the client does not check for a cache.
   */
  snapshot(): { state: State; checkpoint: string } {
    if (!this.#held) return { state: this.#initial(), checkpoint: '' };
    const { sequence, id, scope } = this.#held.last;
    return { state: this.#held.state, checkpoint: `${sequence}:${id}:${scope}` };
  }

  /**
   * Replaces the content of the cache by a snapshot. An empty checkpoint empties the cache.
   *
   * Discard the stored snapshots of a cache when you change how its state evolves, because the client does not notice
   * that.
   */
  restore({ state, checkpoint }: { state: State; checkpoint: string }): void {
    const match = checkpointText.exec(checkpoint);
    if (!match && checkpoint !== '') throw new SierraError(`INVALIDARG "${checkpoint}" is not the checkpoint of a cache`);
    this.#held = match ? { state, last: { sequence: Number(match[1]), id: match[2]!, scope: match[3]! } } : undefined;
  }

  /** Runs a decision once the earlier ones have ended. */
  [inTurn]<Result>(decision: () => Promise<Result>): Promise<Result> {
    const result = this.#turn.then(decision);
    this.#turn = result.catch(() => {});
    return result;
  }

  /**
   * Adds the new events to the state. The read begins at the last event that the state has, and so shows whether that event
   * is still stored: a restore gives its sequence to another event.
   */
  async [update](
    scopes: Scopes, allowDeleted: boolean, read: (start: number) => Promise<MatchingPage<E>>,
  ): Promise<Basis<State>> {
    const heldScope = this.#held?.last.scope;
    let held = heldScope === scopes.whole || (heldScope === scopes.trimmed && allowDeleted) ? this.#held : undefined;
    let page = await read(held?.last.sequence ?? 0);
    if (held) {
      const first = page.events.shift();
      if (first?.sequence !== held.last.sequence || first.id !== held.last.id) {
        held = undefined;
        page = await read(0);
      }
    }
    let state = held ? held.state : this.#initial();
    let scope = held ? held.last.scope : scopes.whole;
    for (;;) {
      if (page.hasPassedTrim) scope = scopes.trimmed;
      this.#held = undefined; // if evolve fails, it may have changed a part of the state
      for (const e of page.events) {
        state = evolved(this.#evolve, state, e);
        held = { state, last: { sequence: e.sequence, id: e.id, scope } };
      }
      this.#held = held;
      if (!page.more) return { input: state, last: held?.last.sequence ?? -1, next: page.next };
      page = await read(page.next);
    }
  }

  /** Returns a function that throws if a result of `initial` has changed, which it does only if it shares a part with the state. */
  [watchInitial](): () => void {
    return watchInitialState(this.#initial());
  }
}

brand({ Cache });
