/**
 * Writes batches of large values and later removes most of them by key delete, range delete,
 * overwrite or TTL. One key of each batch stays, and must stay readable.
 */
import { RawClient } from "../../client/core/raw/raw-client.ts";
import type { TxnClient } from "../../client/core/txn/txn-client.ts";
import { between, chance, pick, type Random } from "../base/random.ts";
import { compareAll } from "../checkers/convergence.ts";
import { isOver } from "../kernel/loop.ts";
import { asynchronous } from "./async-client.ts";
import { attempt, commit, expect, rawClusterOf } from "./calls.ts";
import type { WorkloadDefinition } from "./definition.ts";
import { libraryOf, TIMEOUT } from "./library.ts";
import { awaitReclamation } from "./reclamation.ts";
import { valueBytes } from "./value.ts";

type Params = { readonly churn?: "raw" | "transactional" };

export interface BatchApi {
  put(keys: readonly string[], value: Uint8Array): Promise<void>;
  remove(keys: readonly string[], random: Random): Promise<void>;
  get(key: string): Promise<Uint8Array | undefined>;
}

const KEYS_PER_BATCH = 8;
const VALUE_BYTES: readonly number[] = [20, 1000, 3000];
const THINK_US = 100_000;

export const CHURN: WorkloadDefinition<Params> = {
  count: ({ churn }) => Number(churn !== undefined),
  /** Mostly writes in the first half of the faults, and only removes and reads afterwards. */
  client: asynchronous(async ({ world, name, workload, safetyMs }, ports, operate) => {
    const [kind, growUntilUs] = [workload.churn, (safetyMs / 2) * 1000];
    const api =
      kind === "raw"
        ? rawApi(new RawClient(rawClusterOf(world, ports)))
        : transactionalApi(libraryOf(world, ports).txn);
    const kept: string[] = [];
    const removable: (readonly string[])[] = [];
    const succeeds = async (what: string, operation: Promise<unknown>): Promise<boolean> =>
      (await attempt({ world, name }, what, operation, "unknown")) === "ok";
    const read = async (key: string): Promise<void> =>
      expect(
        { world, name },
        "durability",
        (await api.get(key)) !== undefined,
        `misses ${key}, which was never deleted`,
      );
    await operate(THINK_US, async (random, number) => {
      if (world.timeUs < growUntilUs && chance(random, 800_000)) {
        const prefix = `churn/${between(random, 10, 99)}/${name}/${number}/`;
        const keys = Array.from({ length: KEYS_PER_BATCH }, (_, i) => `${prefix}${i}`);
        removable.push(keys.slice(1));
        const value = valueBytes(number + 1, pick(random, VALUE_BYTES));
        if (await succeeds("put batch", api.put(keys, value))) kept.push(`${prefix}0`);
      } else if (removable.length > 0 && chance(random, 900_000)) {
        if (await succeeds("remove batch", api.remove(removable[0]!, random))) removable.shift();
      } else if (kept.length > 0) {
        await succeeds("get kept key", read(pick(random, kept)));
      }
    });
  }),
  async afterChecks({ world }, auditor) {
    await awaitReclamation(world, auditor);
    if (!isOver(world)) compareAll(world);
  },
};

export function rawApi(raw: RawClient): BatchApi {
  const put = (keys: readonly string[], value: Uint8Array, ttlSeconds = 0): Promise<void> =>
    raw.batchPut(withValue(keys, value), { ...TIMEOUT, ttlSeconds });
  return {
    put,
    get: (key) => raw.get(key, TIMEOUT),
    remove: (keys, random) =>
      pick(random, [
        () => raw.batchDelete(keys, TIMEOUT),
        () => raw.deleteRange(keys[0]!, `${keys.at(-1)}\0`, TIMEOUT),
        () => put(keys, valueBytes(1, 8)),
        () => put(keys, valueBytes(1, 2000), 2),
      ])(),
  };
}

export const transactionalApi = (txn: TxnClient): BatchApi => ({
  put: (keys, value) => commit(txn, withValue(keys, value)),
  remove: (keys) => commit(txn, withValue(keys, undefined)),
  get: async (key) => (await txn.snapshot(undefined, TIMEOUT)).get(key, TIMEOUT),
});

const withValue = <V>(keys: readonly string[], value: V): (readonly [string, V])[] =>
  keys.map((key) => [key, value]);
