/**
 * Clients of the library that start several raw writes of the same keys at once, with mixed options
 * and often with empty caches. The results must be those of awaiting each call in turn.
 */
import { keyFromBytes } from "../../engine/base/bytes.ts";
import { Ending } from "../../client/core/calls/signals.ts";
import { RawClient, type RawOptions, type Swap } from "../../client/core/raw/raw-client.ts";
import { below, pick, type Random, sample } from "../base/random.ts";
import { checkName, skipped } from "../checkers/verdict.ts";
import type { Client } from "../kernel/world.ts";
import { asyncClient } from "./async-client.ts";
import { attempt, expect, rawClusterOf } from "./calls.ts";
import type { ClientContext, Counts, WorkloadDefinition } from "./definition.ts";
import { failureOf, TIMEOUT } from "./library.ts";

const CHECK = checkName("order of raw calls");
const KINDS = ["put", "put", "delete", "batchPut", "batchDelete", "deleteRange", "swap"] as const;
const THINK_US = 100_000;

export const ORDERED_WRITES: WorkloadDefinition<Counts<"orderedWrites">> = {
  count: ({ orderedWrites = 0 }) => orderedWrites,
  client: orderedClient,
  features: {
    "unawaited raw writes": { enable: { orderedWrites: 1 }, happened: CHECK },
  },
};

function orderedClient(context: ClientContext): Client {
  const { world, node, name } = context;
  return asyncClient(world, node, name, (ports, operate) => {
    let raw: RawClient | undefined;
    let round = 0;
    return operate(THINK_US, async (random) => {
      if (raw === undefined || below(random, 2) === 0)
        raw = new RawClient(rawClusterOf(world, ports));
      round += 1;
      const keys = ["a", "b", "c"].map((last) => `q/ordered/${name}/${round}/${last}`);
      const expected = new Map<string, string>();
      // The auditor accepts any value of four bytes.
      const calls = Array.from({ length: 2 + below(random, 7) }, (_, i) =>
        start(raw!, random, keys, `val${i}`, expected),
      );
      const failures = await Promise.all(calls.map(failureOf));
      const reading = Promise.all(calls).then(() => raw!.batchGet(keys, TIMEOUT));
      await attempt(context, "unawaited raw writes", reading, "unknown");
      if (failures.some(Boolean) || (await failureOf(reading)) !== undefined) {
        skipped(world, CHECK, "a call has failed");
        return;
      }
      const found = (await reading).map(({ key, value }) => [key, value].map(keyFromBytes));
      const [actual, wanted] = [textOf(found), textOf([...expected])];
      expect(context, CHECK, actual === wanted, `reads [${actual}] after writing [${wanted}]`);
      const problem = "gets a result of a compare-and-swap that its earlier writes rule out";
      expect(context, CHECK, (await Promise.all(calls)).every(Boolean), problem);
    });
  });
}

const textOf = (pairs: readonly (readonly string[])[]): string =>
  pairs
    .map((pair) => pair.join(" = "))
    .sort((a, b) => (a < b ? -1 : 1))
    .join(", ");

/** Starts a write, and applies it to `state`. Resolves with whether its result agrees with that. */
async function start(
  raw: RawClient,
  random: Random,
  all: readonly string[],
  value: string,
  state: Map<string, string>,
): Promise<boolean> {
  const kind = pick(random, KINDS);
  const keys = sample(random, all, kind.startsWith("batch") ? 2 : 1);
  const key = keys[0]!;
  const signal = new Ending();
  const options = pick<RawOptions>(random, [{}, TIMEOUT, { signal }, { ...TIMEOUT, signal }]);
  const previous = state.get(key);
  const seen = pick(random, [previous, previous, "other"]);
  const swapped = kind !== "swap" || seen === previous;
  for (const one of swapped ? keys : []) {
    if (/delete/i.test(kind)) state.delete(one);
    else state.set(one, value);
  }
  const swap: Swap | void = await {
    put: () => raw.put(key, value, options),
    delete: () => raw.delete(key, options),
    batchPut: () => raw.batchPut(new Map(keys.map((one) => [one, value])), options),
    batchDelete: () => raw.batchDelete(keys, options),
    deleteRange: () => raw.deleteRange(key, `${key}~`, options),
    swap: () => raw.compareAndSwap(key, seen, value, options),
  }[kind]();
  if (swap === undefined) return true;
  return swap.swapped === swapped && (swap.previous && keyFromBytes(swap.previous)) === previous;
}
