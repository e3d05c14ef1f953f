/** Tells whether bytes move on a connection. On a slow link, a node that still sends or takes them is not silent. */
import { Socket } from 'node:net';
import { clearInterval, setInterval } from './timers.js';

const lookEvery = 100; // milliseconds between the looks at a write that is under way

/** The counters of libuv. Node.js has no public ones for a write that is partly done. TLS has a handle above that of TCP. */
type Handle = { bytesWritten: number; writeQueueSize: number; _parent?: Handle };

export class Traffic {
  #socket: Socket | undefined;
  #timer: NodeJS.Timeout | undefined;
  #greeting: number | undefined; // bytes that had come before the first request
  #moves = 0; // looks at which a write had made progress
  #taken = 0; // bytes that the operating system had taken at the last look
  #queuedSince: number | undefined; // when a look first found the write that is under way
  #drainsUntil = 0;

  /** Calls a function that opens a socket at once. node-redis does not hand its socket out, and no hook of Node.js 20 sees one with TLS. */
  capture<Result>(open: () => Result): Result {
    const original = Object.getOwnPropertyDescriptor(Socket.prototype, 'connect')!;
    const keep = (socket: Socket) => (this.#socket ??= socket);
    function connect(this: Socket, ...args: unknown[]): unknown {
      keep(this);
      return Reflect.apply(original.value as () => unknown, this, args);
    }
    Object.defineProperty(Socket.prototype, 'connect', { ...original, value: connect });
    try {
      return open();
    } finally {
      Object.defineProperty(Socket.prototype, 'connect', original);
    }
  }

  /** A number that grows for as long as the bytes of requests or their replies move. */
  get progress(): number {
    return this.#greeting === undefined ? 0 : (this.#socket?.bytesRead ?? 0) - this.#greeting + this.#moves;
  }

  /** The other end of the socket. */
  get remote(): { host: string; port: number } {
    return { host: this.#socket?.remoteAddress ?? '', port: this.#socket?.remotePort ?? 0 };
  }

  /** Watches the writes until they are done. */
  noteRequest(): void {
    this.#greeting ??= this.#socket?.bytesRead;
    this.#timer ??= setInterval(() => this.#look(), lookEvery).unref();
  }

  /** The time of an answered request must not count for later ones, or a long burst would hide a node that hangs. */
  noteReply(): void {
    this.#queuedSince = undefined;
    this.#drainsUntil = 0;
  }

  #look(): void {
    const top = (this.#socket as { _handle?: Handle | null } | undefined)?._handle;
    const handle = top?._parent ?? top;
    const queued = handle?.writeQueueSize ?? 0;
    const taken = (handle?.bytesWritten ?? 0) - queued;
    const now = performance.now();
    // The buffers of the operating system and of proxies hide the end of a slow write, so that gets as long as the rest has taken.
    if (queued === 0 && this.#queuedSince !== undefined) this.#drainsUntil = 2 * now - this.#queuedSince;
    const isDraining = handle && now < this.#drainsUntil;
    if (isDraining || (this.#queuedSince !== undefined && taken > this.#taken)) {
      this.#moves++;
      this.#socket?.setTimeout(this.#socket.timeout ?? 0); // starts the time-out of node-redis anew
    }
    this.#taken = taken;
    this.#queuedSince = queued > 0 ? (this.#queuedSince ?? now) : undefined;
    if (queued > 0 || isDraining) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }
}
