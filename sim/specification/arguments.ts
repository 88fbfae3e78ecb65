/**
 * Generators of keys, values and options, and what a range means. `optionsOf` compiles only if it
 * is given a generator for each option of its method.
 */
import { either, EXTREME_BOUNDS, EXTREME_KEYS, ExtremeRandom, orExtreme } from "./extremes.ts";
import { type Arbitrary, constant, constantFrom, oneof, Random, record } from "./fast-check.ts";
import { type Moment, MOMENTS, type Selection } from "./history.ts";

/** All keys of the specification begin with it, and have two more elements. */
export const ROOT = "spec/";

/** Few, so that calls meet. One is the immediate successor of another. */
export const KEYS: readonly string[] = ["a/1", "a/2", "a/2\0", "b/1", "b/2", "c/1"].map(
  (key) => ROOT + key,
);

/** Generated ranges lie between these. The keys of single callers lie on both sides. */
const [FIRST, END] = [`${ROOT}a/`, `${ROOT}d/`];

/** When a signal aborts, in milliseconds after the call; negative for before it. */
type AbortMs = number;

/** Options as plain data. */
export type Drawn<Options> = {
  readonly [Name in keyof Options]?: Name extends "signal"
    ? AbortMs | undefined
    : Name extends "from"
      ? Moment
      : Exclude<Options[Name], Uint8Array> | undefined;
};

export type OptionsOf<Method extends (...args: never[]) => unknown> =
  Required<Parameters<Method>> extends readonly [...unknown[], infer Last]
    ? NonNullable<Last>
    : never;

export type Table<Options> = {
  readonly [Name in keyof Required<Options>]: Arbitrary<Drawn<Options>[Name]>;
};

export const optionsOf = <Method extends (...args: never[]) => unknown>(
  table: Table<OptionsOf<Method>>,
): Arbitrary<Drawn<OptionsOf<Method>>> => orExtreme<object>(record<object>(table), {});

/** One of the values in one of `n` cases, and otherwise the default. */
export const oneIn = <const T>(n: number, ...values: T[]): Arbitrary<T | undefined> =>
  oneof(
    { weight: n - 1, arbitrary: constant(undefined) },
    { weight: 1, arbitrary: constantFrom(...values) },
  );

export const anyKey: Arbitrary<string> = either(
  constantFrom(...KEYS),
  constantFrom(...EXTREME_KEYS),
);
/** A value of more than 255 bytes is stored outside its write record. */
export const anySize: Arbitrary<number> = orExtreme<number>(
  constantFrom(0, 1, 1, 1, 1, 1, 1, 300, 300),
  0,
  0,
  255,
  256,
);
export const anyMoment: Arbitrary<Moment> = orExtreme<Moment>(
  constantFrom("now", ...MOMENTS),
  "first",
);

const BOUNDS = [...KEYS, ...["a/", "b/", "b/~", "c/", "c/2"].map((rest) => ROOT + rest)];

const bound = (n: number, ...usual: string[]): Arbitrary<string | undefined> =>
  either(oneIn(n, ...usual), oneIn(n, ...EXTREME_BOUNDS));

export const orNumber: typeof orExtreme<number | undefined> = orExtreme;

/** The first number that fits neither a timer nor a field of 32 bits, and the last exact one. */
export const HUGE: readonly number[] = [2 ** 32, Number.MAX_SAFE_INTEGER];
const TEN_YEARS_MS = 315_576_000_000;

type Generators<T> = { readonly [Name in keyof T]: Arbitrary<T[Name] | undefined> };

export const CALL: Generators<{ timeoutMs: number; signal: AbortMs }> = {
  timeoutMs: orNumber(oneIn(3, 2, 30, 500, 3000, 3000, 3000), 0, ...HUGE, Infinity),
  signal: oneIn(20, -1, 0, 1, 3, 10, 200),
};

/** From less than a commit takes to more than versions are kept. */
export const EXPIRY: Generators<{ expireInMs: number }> = {
  expireInMs: orNumber(oneIn(2, 1, 1, 5, 30, 300, 1500, 5000), Number.MIN_VALUE, TEN_YEARS_MS),
};

export const REPLICAS: Generators<{
  replicaRead: "leader" | "follower" | "any";
  staleRead: boolean;
  matchLabels: Record<string, string>;
  separate: boolean;
}> = {
  replicaRead: oneIn(4, "leader", "follower", "any"),
  staleRead: oneIn(6, true, true, false),
  matchLabels: orExtreme(oneIn<Record<string, string>>(16, { zone: "a" }, { host: "host1" }), {}),
  // `separate` changes no result outside a transaction's function.
  separate: constant(undefined),
};

/** Most transactions under the default would never reach the commits that need no validation. */
export const ISOLATION: Generators<{ isolation: "snapshot" | "serializable" | "read_committed" }> =
  {
    isolation: oneof(
      constant("snapshot"),
      constantFrom("snapshot", "serializable", undefined, "read_committed"),
    ),
  };

export const COMMIT: Generators<
  Record<"pessimistic" | "asyncCommit" | "onePC", boolean> & { lockTtlMs: number }
> = {
  pessimistic: oneIn(2, true, true, false),
  asyncCommit: oneIn(2, false, false, true),
  onePC: oneIn(2, false, false, true),
  lockTtlMs: constantFrom(undefined, 1000, 200, 200, 200, 200, 50, 50, 50, 50),
};

export const RANGE: Generators<Record<"prefix" | "start" | "end", string>> = {
  prefix: bound(3, ROOT, FIRST, `${ROOT}b/`, `${ROOT}b/1`),
  start: bound(3, ...BOUNDS),
  end: bound(3, ...BOUNDS),
};

export const PAGING: Generators<
  Record<"reverse" | "keysOnly", boolean> & Record<"limit" | "pageSize", number> & { after: string }
> = {
  after: bound(4, ...BOUNDS),
  limit: orNumber(oneIn(3, 0, 1, 1, 2, 3), ...HUGE, Infinity),
  reverse: oneIn(2, true, true, false),
  keysOnly: oneIn(4, true, true, false),
  pageSize: orNumber(oneIn(3, 1, 2, 3), 1, 2 ** 32 - 1),
};

type Bounds = Drawn<Record<"prefix" | "start" | "end" | "after", string> & { reverse: boolean }>;

/**
 * Adds the bounds that keep a range away from other callers' and other workloads' keys. A start
 * above the end would be refused, so such a range becomes an empty one.
 */
export function confined<T extends Bounds>(drawn: T, hasAllKeys: boolean = false): T {
  const range =
    !hasAllKeys && (drawn.prefix ?? ROOT) === ROOT
      ? { ...drawn, start: drawn.start ?? FIRST, end: drawn.end ?? END }
      : drawn;
  const { start = "", end = "" } = range;
  return end !== "" && start > end ? { ...range, end: start } : range;
}

export type Defined<T> = { [Name in keyof T]: Exclude<T[Name], undefined> };

/** The client refuses some bounds that are present and undefined. */
export const withoutUndefinedBounds = <T extends object>(options: T): Defined<T> =>
  Object.fromEntries(
    Object.entries(options).filter(([name, value]) => value !== undefined || !(name in RANGE)),
  ) as Defined<T>;

export const selectionOf =
  ({ prefix = "", start = "", end = "", after, reverse }: Bounds): Selection =>
  (key) =>
    key.startsWith(prefix) &&
    key >= start &&
    (end === "" || key < end) &&
    (after === undefined || (reverse === true ? key < after : key > after));

/** One value, which depends on the draws of `int32` alone. */
export function sample<T>(
  arbitrary: Arbitrary<T>,
  int32: () => number,
  isExtreme: boolean = false,
): T {
  const generator = { next: int32, clone: () => generator, getState: () => [], jump: () => {} };
  return arbitrary.generate(new (isExtreme ? ExtremeRandom : Random)(generator), undefined).value;
}
