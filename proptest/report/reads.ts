/** Records the reads of a client, a transaction or a snapshot, as the program receives them. */
import { type BytesLike, bytesOf, type KeyValue, keyOf } from "../../client/core/bytes.ts";
import { rangeOf, type RangeOptions } from "../../client/core/routing/paging.ts";
import type { Versioned } from "../../client/core/reads/snapshot.ts";
import { type Activity, copyOf, MAX_PAIRS, type Scan, type Value } from "./activity.ts";
import { type Recording, replace } from "./recording.ts";

/** Returns the activity that a call belongs to. It is called when the call begins. */
export type ActivityOf = () => Activity;

export function recordReads(recording: Recording, target: object, activityOf: ActivityOf): void {
  const record = (
    method: string,
    pairsOf: (keys: never, result: never) => (readonly [BytesLike, Uint8Array | undefined])[],
  ): void => {
    if (!(method in target)) return;
    const type = method === "getForUpdate" ? method : "get";
    recording.wrap<[never], never>(target, method, async (proceed, ...args) => {
      const activity = activityOf();
      args[0] = fixed(args[0]);
      const window = recording.window(type === "get" ? activity.readTs : undefined);
      const result = await noting(recording, activity, method, proceed(...args));
      for (const [key, value] of pairsOf(args[0], result))
        recording.add(activity, { type, key: keyOf(key), value: copyOf(value), window: window() });
      return result;
    });
  };
  for (const method of ["get", "getForUpdate"])
    record(method, (key: BytesLike, value: Uint8Array | undefined) => [[key, value]]);
  record("getWithCommitTs", (key: BytesLike, found?: Versioned) => [[key, found?.value]]);
  record("batchGet", (keys: readonly BytesLike[], pairs: readonly KeyValue[]) => {
    const found = new Map(pairs.map(({ key, value }) => [keyOf(key), value]));
    return Array.from(keys, (key) => [key, found.get(keyOf(key))]);
  });
  replace<[RangeOptions?], object>(target, "scan", (proceed, options = {}) => {
    const generator = proceed(options);
    recordScan(recording, generator, activityOf(), options);
    return generator;
  });
}

function recordScan(
  recording: Recording,
  generator: object,
  activity: Activity,
  options: RangeOptions,
): void {
  let scan: Scan | undefined;
  recording.wrap<[], IteratorResult<KeyValue>>(generator, "next", async (proceed) => {
    const window = recording.window(activity.readTs);
    const next = await noting(recording, activity, "scan", proceed());
    if (scan === undefined) {
      scan = {
        type: "scan",
        range: rangeOf(options),
        reverse: options.reverse === true,
        keysOnly: options.keysOnly === true,
        window: window(),
        pairs: new Map(),
        count: 0,
        isComplete: false,
      };
      recording.add(activity, scan);
    }
    if (next.done === true) scan.isComplete = scan.count < (options.limit ?? Infinity);
    else if ((scan.count += 1) <= MAX_PAIRS)
      scan.pairs.set(keyOf(next.value.key), copyOf(next.value.value) as Value);
    return next;
  });
}

/**
 * Copies a key, a value or a list of keys, which the program may change while the call runs. The
 * call itself refuses a wrong type.
 */
export function fixed<T>(given: T): T {
  if (ArrayBuffer.isView(given)) return bytesOf(given as T & Uint8Array) as T;
  const isList = typeof given === "object" && given !== null && Symbol.iterator in given;
  return isList ? ([...(given as Iterable<unknown>)] as T) : given;
}

/** Passes on the result of a call, and records its error. */
export async function noting<T>(
  recording: Recording,
  activity: Activity,
  what: string,
  call: Promise<T>,
): Promise<T> {
  try {
    return await call;
  } catch (error) {
    if (recording.isNewError(error)) recording.addError(activity, what, error);
    throw error;
  }
}
