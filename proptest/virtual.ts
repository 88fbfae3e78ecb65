/** Virtual clocks, timers and randomness with Node's API, for libraries that call them directly. */
import type { Callable } from "./ambience.ts";
import type { SimulatedProcess } from "../sim/frontends/proptest/first-process.ts";

/** The virtual replacement of an intercepted call, if any. */
export const simulated = (name: string, process: SimulatedProcess): Callable | undefined =>
  VIRTUAL[name]?.(process);

const wallClock = ({ nowMs }: SimulatedProcess): Callable => nowMs;

const instantOf = ({ nowMs }: SimulatedProcess): Temporal.Instant =>
  Temporal.Instant.fromEpochMilliseconds(Math.floor(nowMs()));

const inZone =
  (convert: (time: Temporal.ZonedDateTime) => unknown) =>
  (process: SimulatedProcess): Callable =>
  (zone: Temporal.TimeZoneLike = Temporal.Now.timeZoneId()) =>
    convert(instantOf(process).toZonedDateTimeISO(zone));

const randomBytes =
  (process: SimulatedProcess): Callable =>
  (size: number, done?: Done<Buffer>) =>
    answer(fill(process, Buffer.alloc(size)), done);

const VIRTUAL: Readonly<Record<string, (process: SimulatedProcess) => Callable>> = {
  "Date.now()": wallClock,
  "Date()": wallClock,
  "new Date()": wallClock,
  "Intl.DateTimeFormat.format()": wallClock,
  "Intl.DateTimeFormat.formatToParts()": wallClock,
  "Temporal.Now.instant()": (process) => () => instantOf(process),
  "Temporal.Now.zonedDateTimeISO()": inZone((time) => time),
  "Temporal.Now.plainDateTimeISO()": inZone((time) => time.toPlainDateTime()),
  "Temporal.Now.plainDateISO()": inZone((time) => time.toPlainDate()),
  "Temporal.Now.plainTimeISO()": inZone((time) => time.toPlainTime()),
  "performance.now()": ({ monotonicMs }) => monotonicMs,
  "process.uptime()":
    ({ monotonicMs }) =>
    () =>
      monotonicMs() / 1000,
  "process.hrtime()": (process) => (since?: readonly [number, number]) => {
    const ns = nanoseconds(process) - (since === undefined ? 0n : fromParts(since));
    return [Number(ns / SECOND), Number(ns % SECOND)];
  },
  "process.hrtime.bigint()": (process) => () => nanoseconds(process),

  "setTimeout()":
    (process) =>
    (act: Act, ms?: number, ...args: unknown[]) =>
      new Timer(process, () => act(...args), ms ?? 0, false),
  "setInterval()":
    (process) =>
    (act: Act, ms?: number, ...args: unknown[]) =>
      new Timer(process, () => act(...args), ms ?? 0, true),
  "setImmediate()":
    (process) =>
    (act: Act, ...args: unknown[]) =>
      new Timer(process, () => act(...args), 0, false),
  "clearTimeout()": () => clearTimer,
  "clearInterval()": () => clearTimer,
  "clearImmediate()": () => clearTurn,
  "timers/promises.setTimeout()": (process) => (ms?: number, value?: unknown, how?: Abortable) =>
    pause(process, ms ?? 0, value, how),
  "timers/promises.setImmediate()": (process) => (value?: unknown, how?: Abortable) =>
    pause(process, 0, value, how),
  "timers/promises.setInterval()": (process) =>
    async function* (ms?: number, value?: unknown, how?: Abortable) {
      for (;;) yield await pause(process, ms ?? 0, value, how);
    },
  "scheduler.wait()": (process) => (ms: number, how?: Abortable) =>
    pause(process, ms, undefined, how),
  "scheduler.yield()": (process) => () => pause(process, 0, undefined),
  "AbortSignal.timeout()": (process) => (ms: number) => {
    const controller = new AbortController();
    const reason = new DOMException("The operation was aborted due to timeout", "TimeoutError");
    void process.sleep(ms).then(() => controller.abort(reason));
    return controller.signal;
  },

  "Math.random()": ({ random }) => random,
  "crypto.getRandomValues()": (process) => (view: ArrayBufferView) => fill(process, view),
  "crypto.randomUUID()": (process) => () => uuid(4, fill(process, Buffer.alloc(16))),
  "crypto.randomUUIDv7()": (process) => () => {
    const bytes = fill(process, Buffer.alloc(16));
    // The first 48 bits are the time.
    bytes.writeUIntBE(Math.floor(process.nowMs()), 0, 6);
    return uuid(7, bytes);
  },
  "crypto.randomBytes()": randomBytes,
  "crypto.pseudoRandomBytes()": randomBytes,
  "crypto.prng()": randomBytes,
  "crypto.rng()": randomBytes,
  "crypto.randomInt()":
    (process) =>
    (...args: readonly (number | Done<number> | undefined)[]) => {
      const [first = 0, second] = args.filter((one) => typeof one === "number");
      const [from, to] = second === undefined ? [0, first] : [first, second];
      const done = args.find((one) => typeof one === "function");
      return answer(from + process.below(to - from), done);
    },
  "crypto.randomFillSync()": (process) => (view: Fillable, offset?: number, size?: number) => {
    fill(process, partOf(view, offset, size));
    return view;
  },
  "crypto.randomFill()":
    (process) =>
    (view: Fillable, ...args: readonly (number | Done<Fillable>)[]) => {
      const [offset, size] = args.filter((one) => typeof one === "number");
      fill(process, partOf(view, offset, size));
      answer(
        view,
        args.find((one) => typeof one === "function"),
      );
    },
};

type Act = (...args: unknown[]) => unknown;
type Done<T> = (error: null, value: T) => void;
type Fillable = ArrayBufferView | ArrayBuffer;

interface Abortable {
  readonly signal?: AbortSignal;
}

const SECOND = 1_000_000_000n;

const nanoseconds = ({ monotonicMs }: SimulatedProcess): bigint =>
  BigInt(monotonicMs()) * 1_000_000n;
const fromParts = ([seconds, rest]: readonly [number, number]): bigint =>
  BigInt(seconds) * SECOND + BigInt(rest);

/** As much of Node's `Timeout` and `Immediate` as programs use. */
class Timer {
  readonly #process: SimulatedProcess;
  readonly #act: () => unknown;
  readonly #ms: number;
  readonly #repeats: boolean;
  /** Incremented on set and clear, to invalidate earlier sleeps. */
  #round = 0;

  constructor(process: SimulatedProcess, act: () => unknown, ms: number, repeats: boolean) {
    this.#process = process;
    this.#act = act;
    this.#ms = ms;
    this.#repeats = repeats;
    this.refresh();
  }

  refresh(): this {
    this.#round += 1;
    const round = this.#round;
    // An exception here is uncaught, and fails the run (`uncaught.ts`).
    void this.#process.sleep(this.#ms).then(() => {
      if (round !== this.#round) return;
      if (this.#repeats) this.refresh();
      this.#act();
    });
    return this;
  }

  close(): this {
    this.#round += 1;
    return this;
  }

  /** A simulation ends with the code, whatever timers there are. */
  ref(): this {
    return this;
  }

  unref(): this {
    return this;
  }

  hasRef(): boolean {
    return true;
  }
}

/** The fields of Node's `Timeout` and `Immediate`. */
interface RealTimer {
  readonly _onTimeout?: Act;
  readonly _onImmediate?: Act;
  readonly _idleTimeout?: number;
  readonly _timerArgs?: unknown[];
  readonly _argv?: unknown[];
}

/** Moves a new real timer to virtual time. nock 14 keeps the real functions when it is loaded. */
export function makeVirtual(timer: RealTimer, process: SimulatedProcess): void {
  const { _onTimeout, _onImmediate: act = _onTimeout!, _idleTimeout: ms = 0 } = timer;
  const { _timerArgs, _argv: args = _timerArgs ?? [] } = timer;
  substitutes.set(timer, new Timer(process, () => act(...args), ms, false));
  // Node has not scheduled it yet.
  const clear = _onTimeout === undefined ? realClearImmediate : realClearTimeout;
  void Promise.resolve(timer as never).then(clear);
}

const substitutes = new WeakMap<object, Timer>();

/** Timers set outside the simulation are passed to the real function. */
const clearing =
  <T>(original: (timer: T) => void): Callable =>
  (timer: T | Timer) => {
    substitutes.get(timer as object)?.close();
    if (timer instanceof Timer) timer.close();
    else original(timer);
  };

// Captured at load time, before traps replace them.
const [realClearTimeout, realClearImmediate] = [clearTimeout, clearImmediate];
const clearTimer = clearing(realClearTimeout);
const clearTurn = clearing(realClearImmediate);

async function pause(
  process: SimulatedProcess,
  ms: number,
  value: unknown,
  { signal }: Abortable = {},
): Promise<unknown> {
  const sleeping = process.sleep(ms);
  if (signal === undefined) await sleeping;
  else await unlessAborted(signal, sleeping);
  return value;
}

function unlessAborted(signal: AbortSignal, waiting: Promise<void>): Promise<void> {
  return new Promise((resolve, reject) => {
    const abort = (): void => {
      const error = new Error("The operation was aborted", { cause: signal.reason });
      reject(Object.assign(error, { name: "AbortError", code: "ABORT_ERR" }));
    };
    if (signal.aborted) abort();
    signal.addEventListener("abort", abort, { once: true });
    void waiting.then(() => {
      signal.removeEventListener("abort", abort);
      resolve();
    });
  });
}

/** Returns the value, or passes it to the callback. */
function answer<T>(value: T, done: Done<T> | undefined): T | undefined {
  if (done === undefined) return value;
  process.nextTick(done, null, value);
  return undefined;
}

function fill<V extends ArrayBufferView>({ below }: SimulatedProcess, view: V): V {
  const bytes = new Uint8Array(view.buffer, view.byteOffset, view.byteLength);
  for (let i = 0; i < bytes.length; i++) bytes[i] = below(256);
  return view;
}

/** `offset` and `size` count elements, of which buffers have bytes. */
function partOf(view: Fillable, offset = 0, size?: number): Uint8Array {
  const whole = ArrayBuffer.isView(view)
    ? new Uint8Array(view.buffer, view.byteOffset, view.byteLength)
    : new Uint8Array(view);
  const width = (view as { readonly BYTES_PER_ELEMENT?: number }).BYTES_PER_ELEMENT ?? 1;
  return whole.subarray(offset * width, size === undefined ? undefined : (offset + size) * width);
}

function uuid(version: number, bytes: Buffer): string {
  bytes[6] = ((bytes[6] ?? 0) & 0x0f) | (version << 4);
  bytes[8] = ((bytes[8] ?? 0) & 0x3f) | 0x80;
  return bytes.toString("hex").replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}
