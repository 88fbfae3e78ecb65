/** Keys that only one client writes, all in one transaction and with an increasing number. */
import { type Key, keyFromBytes } from "../../engine/base/bytes.ts";
import type { Snapshot } from "../../engine/client/snapshot.ts";
import type { TxnClient } from "../../engine/client/txn-client.ts";
import { seededDraws } from "../base/decisions/decisions.ts";
import { tidbPrefix } from "../cluster/keyspaces.ts";
import type { World } from "../kernel/world.ts";
import { chance, pick, type Random } from "../base/random.ts";
import { type Mix, mixOf, modeOf, PATIENCE } from "./library.ts";

export class CounterKeys {
  readonly keys: readonly Key[];
  /** The numbers of the last transaction that was acknowledged, and of the last that began. */
  acknowledged = 0;
  attempted = 0;
  readonly #prefix: string;
  readonly #txn: TxnClient;
  readonly #mix: Mix;

  constructor(world: World, name: string, txn: TxnClient) {
    this.#prefix = `${tidbPrefix(world)}own/${name}/`;
    this.#txn = txn;
    this.#mix = mixOf(seededDraws(world.decisions, `client/${name}`));
    this.keys = ["a", "b", "c"].map((suffix) => (this.#prefix + suffix) as Key);
  }

  async write(random: Random): Promise<void> {
    const number = ++this.attempted;
    await this.#txn.transaction(
      async (transaction) => {
        for (const key of this.keys) await transaction.put(key, String(number), PATIENCE);
      },
      { ...modeOf(random, this.#mix).options, ...PATIENCE },
    );
    this.acknowledged = number;
  }

  /** The number of each key, 0 for a missing one, by a scan in either direction. */
  async scan(snapshot: Snapshot, random: Random): Promise<readonly number[]> {
    const options = { reverse: chance(random, 500_000), pageSize: pick(random, [1, 256]) };
    const found = new Map<Key, number>();
    for await (const pair of snapshot.scan({ prefix: this.#prefix, ...options, ...PATIENCE }))
      found.set(keyFromBytes(pair.key), numberIn(pair.value));
    return this.keys.map((key) => found.get(key) ?? 0);
  }
}

export const numberIn = (value: Uint8Array): number => Number(keyFromBytes(value));
