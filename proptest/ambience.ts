/**
 * Intercepts sources of nondeterminism (clocks, timers, randomness, network) by replacing globals
 * and functions of Node's modules.
 */
import nodeCrypto, * as cryptoExports from "node:crypto";
import { syncBuiltinESMExports } from "node:module";
import * as processExports from "node:process";
import timers, * as timersExports from "node:timers";
import promised, * as promisedExports from "node:timers/promises";

/** A kind of intercepted call. */
export type Matter = "clock" | "timer" | "clearing" | "chance" | "network";

export type Callable = (...args: never[]) => unknown;

/**
 * Called before an intercepted call. It may throw to block the call, or return a replacement. A
 * replacement for a date returns milliseconds like `Date.now()`.
 */
export type Asked = (name: string, matter: Matter, original?: Callable) => Callable | undefined;

const TIMERS = ["setTimeout", "setInterval", "setImmediate"];
const CLEARS = ["clearTimeout", "clearInterval", "clearImmediate"];
const DRAWS = [
  "randomUUID",
  "randomUUIDv7",
  "randomBytes",
  "randomInt",
  "randomFill",
  "randomFillSync",
];
/** Old names of `randomBytes`, which no module can import by name. */
const OLD_DRAWS = ["pseudoRandomBytes", "prng", "rng"];
const NOW = ["instant", "zonedDateTimeISO", "plainDateTimeISO", "plainDateISO", "plainTimeISO"];

/** The intercepted functions, by owner object. */
const CALLS: readonly (readonly [Matter, prefix: string, owner: object, keys: string[]])[] = [
  ["clock", "performance.", performance, ["now"]],
  ["clock", "process.hrtime.", process.hrtime, ["bigint"]],
  ["clock", "process.", process, ["hrtime", "uptime"]],
  // Some builds of Node lack `Temporal`.
  ["clock", "Temporal.Now.", globalThis.Temporal?.Now ?? {}, "Temporal" in globalThis ? NOW : []],
  ["timer", "", globalThis, TIMERS],
  ["timer", "", timers, TIMERS],
  ["timer", "timers/promises.", promised, TIMERS],
  ["timer", "scheduler.", promised.scheduler, ["wait", "yield"]],
  ["clearing", "", globalThis, CLEARS],
  ["clearing", "", timers, CLEARS],
  ["timer", "AbortSignal.", AbortSignal, ["timeout"]],
  ["chance", "Math.", Math, ["random"]],
  ["chance", "crypto.", crypto, ["randomUUID", "getRandomValues"]],
  ["chance", "crypto.", nodeCrypto, [...DRAWS, ...OLD_DRAWS]],
  ["network", "", globalThis, ["fetch"]],
];

/**
 * Installs the traps and returns a function that removes them. `new Date(time)` and `instanceof
 * Date` (used by msgpack) still work. Globals in `untouchable` trap on any read. References taken
 * earlier are not trapped, and neither are named imports.
 */
export function trapAmbience(asked: Asked, untouchable: readonly string[] = []): () => void {
  const undo: (() => void)[] = [];
  const replace: Replace = (owner, key, trap) => {
    const original = Object.getOwnPropertyDescriptor(owner, key);
    const enumerable = original?.enumerable ?? false;
    Object.defineProperty(owner, key, { configurable: true, enumerable, ...trap });
    undo.push(() => {
      // The test has installed or removed a mock meanwhile.
      if ("value" in trap && Reflect.get(owner, key) !== trap.value) return;
      if (original === undefined) Reflect.deleteProperty(owner, key);
      else Object.defineProperty(owner, key, original);
    });
  };
  for (const [matter, prefix, owner, keys] of CALLS) {
    for (const key of keys) {
      const value = trapped(Reflect.get(owner, key) as Callable, prefix + key, matter, asked);
      replace(owner, key, { writable: true, value });
    }
  }
  replace(globalThis, "Date", { writable: true, value: clocklessDate(Date, asked) });
  trapFormats(asked, replace);
  for (const key of untouchable) {
    const original: unknown = Reflect.get(globalThis, key);
    const get = (): unknown => {
      asked(key, "clock");
      return original;
    };
    replace(globalThis, key, { get });
  }
  return () => {
    for (const one of undo.toReversed()) one();
  };
}

/** Traps a `fetch` that was installed after `trapAmbience`. Returns the function that undoes it. */
export function trapNewFetch(asked: Asked): (() => void) | undefined {
  const found = globalThis.fetch;
  if (typeof found !== "function" || traps.has(found)) return undefined;
  const trap = trapped(found, "fetch", "network", asked);
  Reflect.set(globalThis, "fetch", trap);
  return () => {
    if (globalThis.fetch === trap) Reflect.set(globalThis, "fetch", found);
  };
}

const traps = new WeakSet<Callable>();

export const isTrap = (value: unknown): boolean => traps.has(value as Callable);

function trapped(target: Callable, name: string, matter: Matter, asked: Asked): Callable {
  const trap = new Proxy(target, {
    apply: (original, self, args: never[]) =>
      Reflect.apply(asked(`${name}()`, matter, original) ?? original, self, args),
  });
  traps.add(trap);
  return trap;
}

const NAMED_EXPORTS = new Map<object, object>([
  [nodeCrypto, cryptoExports],
  [process, processExports],
  [timers, timersExports],
  [promised, promisedExports],
]);

/**
 * Traps the named imports of Node's modules for good. Node can only update those of all modules at
 * once, so doing that in each run would publish a test's mocks. It is repeated only after other
 * code has updated them.
 */
export function trapNamedImports(asked: Asked): void {
  const undo: (() => void)[] = [];
  let isComplete = true;
  for (const [matter, prefix, owner, keys] of CALLS) {
    const named = NAMED_EXPORTS.get(owner);
    for (const key of keys.filter((one) => named !== undefined && one in named)) {
      const found = Reflect.get(named!, key) as Callable;
      const original = Object.getOwnPropertyDescriptor(owner, key)!;
      isComplete &&= traps.has(found);
      const value = traps.has(found) ? found : trapped(found, prefix + key, matter, asked);
      Object.defineProperty(owner, key, { value });
      undo.push(() => Object.defineProperty(owner, key, original));
    }
  }
  if (!isComplete) syncBuiltinESMExports();
  for (const one of undo) one();
}

/** Node's own `fetch` only loads its copy of undici. Any other function is a test's replacement. */
export const isRealFetch = (fetch: Callable): boolean =>
  /internal\/deps\/undici|lazyUndici\(\)|^(?:async )?function fetch\(\) \{ \[native/.test(
    Function.prototype.toString.call(fetch),
  );

type Replace = (owner: object, key: string, trap: PropertyDescriptor) => void;

/** Reads the replacement clock, if there is one. */
const readingOf = (name: string, asked: Asked): number | undefined =>
  (asked(name, "clock") as (() => number) | undefined)?.();

function clocklessDate(original: DateConstructor, asked: Asked): DateConstructor {
  const now = (): number => readingOf("Date.now()", asked) ?? original.now();
  return new Proxy(original, {
    apply(target) {
      const time = readingOf("Date()", asked);
      return time === undefined ? target() : new target(time).toString();
    },
    construct(target, args: unknown[], newTarget) {
      const time = args.length === 0 ? readingOf("new Date()", asked) : undefined;
      return Reflect.construct(target, time === undefined ? args : [time], newTarget) as object;
    },
    get: (target, key, receiver) =>
      key === "now" ? now : (Reflect.get(target, key, receiver) as unknown),
  });
}

/** Formatting without a date reads the clock. */
function trapFormats(asked: Asked, replace: Replace): void {
  const formats = Intl.DateTimeFormat.prototype;
  const toParts = Reflect.get(formats, "formatToParts") as Callable;
  const bound = Object.getOwnPropertyDescriptor(formats, "format");
  const dateOf = (name: string, date: unknown): unknown =>
    date ?? readingOf(`Intl.DateTimeFormat.${name}()`, asked);
  replace(formats, "formatToParts", {
    writable: true,
    value(date: unknown) {
      return Reflect.apply(toParts, this, [dateOf("formatToParts", date)]);
    },
  });
  replace(formats, "format", {
    get() {
      const format = bound?.get?.call(this) as (date: unknown) => string;
      return (date: unknown) => format(dateOf("format", date));
    },
  });
}
