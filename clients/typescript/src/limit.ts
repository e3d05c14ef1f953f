import { clearInterval, clearTimeout, setImmediate, setInterval, setTimeout } from './timers.js';

/** Its number grows for as long as bytes move. */
type Moving = { readonly progress: number };

const partsMax = 10;
const fakedMax = 2000; // milliseconds in which a test has to advance its fake timers
const fakedText = 'no reply, because setImmediate is faked, and node-redis sends with it: leave it real, as in ' +
  "mock.timers.enable({ apis: ['setTimeout', 'Date'] }) or vi.useFakeTimers({ toFake: ['setTimeout', 'Date'] })";

/**
 * The end of somebody's patience. While the program is busy it reads no replies, so that hardly counts: each part of the
 * time begins after a look at what has come. The end cuts no try short whose link has moved bytes within that time.
 */
export class Limit {
  #error: Error | undefined;
  #onEnd: ((error: Error) => void) | undefined;
  #partsLeft = partsMax;
  #watched: Moving | undefined;
  #progress = 0; // of what is watched, at the last look
  #movingParts = 0; // for which its last progress still counts
  #timer: NodeJS.Timeout | undefined;
  #probe: NodeJS.Timeout | undefined;

  constructor(milliseconds: number) {
    const part = milliseconds / partsMax;
    // A longer interval would end at once.
    if (part < 2 ** 31) this.#timer = setInterval(() => this.#endPart(milliseconds), part);
    if (globalThis.setImmediate !== setImmediate) this.#probeImmediate(() => this.#end(fakedText));
  }

  get over(): boolean {
    return this.#error !== undefined;
  }

  /** Calls `fail` at the end, or at once if that has come. It replaces an earlier callback. */
  onEnd(fail: (error: Error) => void): void {
    this.#onEnd = fail;
    if (this.#error) fail(this.#error);
  }

  /** Takes what a call begins to wait for, such as the traffic of a link, and undefined when that wait has ended. */
  watch(watched: Moving | undefined): void {
    this.#watched = watched;
    this.#progress = watched?.progress ?? 0;
    this.#movingParts = 0;
  }

  /** Keeps the time that moving bytes have earned so far, whatever is watched next. */
  keepExtension(): void {
    this.#hasMovedLately();
    this.#partsLeft = Math.max(this.#partsLeft, this.#movingParts);
  }

  stop(): void {
    clearInterval(this.#timer);
    clearTimeout(this.#probe);
  }

  #endPart(milliseconds: number): void {
    this.#partsLeft--;
    if (!this.#hasMovedLately() && this.#partsLeft <= 0) this.#end(`no reply for ${milliseconds / 1000} s`);
  }

  #end(text: string): void {
    this.stop();
    this.#error = Object.assign(new Error(text), { code: 'ETIMEDOUT' });
    this.#onEnd?.(this.#error);
  }

  /** Is called once for each part of the time. */
  #hasMovedLately(): boolean {
    if (!this.#watched) return false;
    const { progress } = this.#watched;
    this.#movingParts = progress > this.#progress ? partsMax : this.#movingParts - 1;
    this.#progress = progress;
    return this.#movingParts > 0;
  }

  /** Another setImmediate may be a wrapper, or a fake that the test advances. Only one that does not run stops the client. */
  #probeImmediate(onStuck: () => void): void {
    let hasRun = false;
    globalThis.setImmediate(() => {
      hasRun = true;
    });
    const judge = () => {
      if (!hasRun) onStuck();
    };
    this.#probe = setTimeout(() => setImmediate(judge), fakedMax); // after a busy time, timers run before immediates
  }
}
