import { clearInterval, clearTimeout, setImmediate, setInterval, setTimeout } from './timers.js';
import type { Traffic } from './traffic.js';

const partsMax = 10;
const fakedMax = 2000; // milliseconds in which a test has to advance its fake timers
const fakedText = 'no reply, because setImmediate is faked, and node-redis sends with it: leave it real, as in ' +
  "mock.timers.enable({ apis: ['setTimeout', 'Date'] }) or vi.useFakeTimers({ toFake: ['setTimeout', 'Date'] })";

/**
 * The end of somebody's patience. While the program is busy it reads no replies, so that hardly counts: each part of the
 * time begins after a look at what has come. The end cuts no try short whose link has moved bytes within that time.
 */
export class Limit {
  /** Fails at the end. */
  readonly reached: Promise<never>;
  over = false;
  #try: { traffic: Traffic; progress: number; partsLeft: number } | undefined;
  #timer?: NodeJS.Timeout;
  #probe?: NodeJS.Timeout;

  constructor(milliseconds: number) {
    this.reached = new Promise((_, reject) => {
      const end = (text: string) => {
        this.stop();
        this.over = true;
        reject(Object.assign(new Error(text), { code: 'ETIMEDOUT' }));
      };
      let partsLeft = partsMax;
      const part = () => {
        partsLeft--;
        if (!this.#hasMovedLately() && partsLeft <= 0) end(`no reply for ${milliseconds / 1000} s`);
      };
      if (milliseconds / partsMax < 2 ** 31) this.#timer = setInterval(part, milliseconds / partsMax); // longer ones would end at once
      if (globalThis.setImmediate !== setImmediate) this.#probeImmediate(() => end(fakedText));
    });
    this.reached.catch(() => {}); // whoever waits hears of it
  }

  /** Takes the traffic of the link on which a try begins, and undefined when the try has ended. */
  watch(traffic: Traffic | undefined): void {
    this.#try = traffic && { traffic, progress: traffic.progress, partsLeft: 0 };
  }

  stop(): void {
    clearInterval(this.#timer);
    clearTimeout(this.#probe);
  }

  /** Is called once for each part of the time. */
  #hasMovedLately(): boolean {
    const watched = this.#try;
    if (!watched) return false;
    const { progress } = watched.traffic;
    watched.partsLeft = progress > watched.progress ? partsMax : watched.partsLeft - 1;
    watched.progress = progress;
    return watched.partsLeft > 0;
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
