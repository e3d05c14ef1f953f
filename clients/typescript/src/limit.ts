import { clearInterval, clearTimeout, setImmediate, setInterval, setTimeout } from './timers.js';

const fakedMax = 2000; // milliseconds in which a test has to advance its fake timers
const fakedText = 'no reply, because setImmediate is faked, and node-redis sends with it: leave it real, as in ' +
  "mock.timers.enable({ apis: ['setTimeout', 'Date'] }) or vi.useFakeTimers({ toFake: ['setTimeout', 'Date'] })";

/**
 * The end of somebody's patience. While the program is busy it reads no replies, so that hardly counts: each part of the
 * time begins after a look at what has come.
 */
export class Limit {
  /** Fails at the end. */
  readonly reached: Promise<never>;
  over = false;
  #timer?: NodeJS.Timeout;
  #probe?: NodeJS.Timeout;

  constructor(milliseconds: number) {
    this.reached = new Promise((_, reject) => {
      const end = (text: string) => {
        this.stop();
        this.over = true;
        reject(Object.assign(new Error(text), { code: 'ETIMEDOUT' }));
      };
      let parts = 10;
      const part = () => {
        if (--parts === 0) end(`no reply for ${milliseconds / 1000} s`);
      };
      if (milliseconds / parts < 2 ** 31) this.#timer = setInterval(part, milliseconds / parts); // longer ones would end at once
      if (globalThis.setImmediate !== setImmediate) this.#probeImmediate(() => end(fakedText));
    });
    this.reached.catch(() => {}); // whoever waits hears of it
  }

  stop(): void {
    clearInterval(this.#timer);
    clearTimeout(this.#probe);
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
