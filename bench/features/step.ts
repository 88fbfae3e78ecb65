/** What a step of `features` is, and how it repeats a call. */
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Orders, Shape } from "./orders.ts";
import type { Awaitable, Target } from "./target.ts";

export const MODES = ["embedded", "shared", "one-store", "three-stores", "starts"] as const;
export type Mode = (typeof MODES)[number];

export const CLUSTERS: readonly Mode[] = ["one-store", "three-stores"];
export const DATABASES: readonly Mode[] = ["embedded", "shared", ...CLUSTERS];

/** What all applications of one comparison have in common. */
export interface Inputs {
  readonly seed: number;
  readonly shape: Shape;
  readonly rows: number;
  /** The length of a repeated step, and of its warm-up. */
  readonly ms: number;
}

export interface Context extends Inputs {
  readonly target: Target;
  readonly orders: Orders;
  /** For the step's files. */
  readonly directory: string;
  /** Set if the step `fillsDatabase`. */
  readonly empty: Target | undefined;
  /** Measures `work`, which resolves to the number of its calls or rows. Once in a step. */
  readonly timed: (work: () => Promise<number>) => Promise<void>;
  /** Reports a latency instead. */
  readonly reportP99: (ms: number) => void;
}

/** A step checks its results. One that measures nothing has no figure for that system. */
export interface Step<Database> {
  readonly title: string;
  /** By default all that have a database. */
  readonly modes?: readonly Mode[];
  /** An earlier step that must run too. */
  readonly needs?: string;
  readonly fillsDatabase?: true;
  readonly run: (db: Database, context: Context) => Promise<unknown>;
}

/** By their names, in the order in which they run. */
export type Steps<Database> = Readonly<Record<string, Step<Database>>>;

export interface Repetition {
  readonly callers?: number;
  /** The rows that a call handles, if the figure is for a row. */
  readonly units?: number;
  /** Limits the calls, so that a fast system does not change its data more than a slow one. */
  readonly most?: number;
}

export const CALLERS = 64;
/** A caller that never leaves the microtask queue would keep timers from running. */
const CALLS_PER_TURN = 50;

/** Warms `call` up, and then measures it. */
export async function repeat(
  { ms, timed }: Context,
  call: () => Awaitable<unknown>,
  { callers = 1, units = 1, most = Infinity }: Repetition = {},
): Promise<void> {
  const window = async (): Promise<number> => {
    const endMs = performance.now() + ms;
    let calls = 0;
    const caller = async (): Promise<void> => {
      do {
        if (++calls % CALLS_PER_TURN === 0) await nextTurn();
        await call();
      } while (calls < most && performance.now() < endMs);
    };
    await Promise.all(Array.from({ length: callers }, caller));
    return calls * units;
  };
  await window();
  await timed(window);
}

/** Measures a single call that handles `units` rows. */
export const once = (
  { timed }: Context,
  units: number,
  call: () => Awaitable<unknown>,
): Promise<void> =>
  timed(async () => {
    await call();
    return units;
  });

/** Measures this many calls, without a warm-up. */
export const times = (
  context: Context,
  count: number,
  call: () => Awaitable<unknown>,
): Promise<void> =>
  once(context, count, async () => {
    for (let i = 0; i < count; i++) await call();
  });

export const batchesOf = <T>(all: readonly T[], size: number): T[][] =>
  Array.from({ length: Math.ceil(all.length / size) }, (_, i) =>
    all.slice(i * size, (i + 1) * size),
  );
