/**
 * A scan of a keyspace shows all of its data and nothing else. All keyspaces use the same user
 * keys, and each value names its keyspace, mode and key. A snapshot never changes, and it stays
 * readable while a barrier holds it.
 */
import { escaped, type Key, keyFromBytes, keyToBytes } from "../../engine/base/bytes.ts";
import type { KeyMode } from "../../engine/base/keyspace.ts";
import type { KeyValue } from "../../client/core/bytes.ts";
import { watchedKeyspace } from "../cluster/keyspaces.ts";
import type { World } from "../kernel/world.ts";
import { RESTORED_PREFIX } from "./backups.ts";
import { FEED_PREFIX } from "./feed.ts";
import { passed, violated } from "./verdict.ts";

/** Each transaction writes all of these, with its number. */
export const VERSIONED_KEYS: readonly string[] = ["\0", "k", "m/12345678", "p"];

/** Reads as an expiry in 1970, so a TTL scan that took the value for a raw one would delete it. */
const PAST_EXPIRY = "\0\0\0\0\0\0\0\x01";

export class KeyspaceChecker {
  /** Raw keys that were acknowledged and that no delete of their keyspace covers. */
  readonly keptKeys: Set<string> = new Set();
  /** The number of the last acknowledged transaction; 0 for none. */
  committed = 0;
  readonly #world: World;
  readonly #keyspace: string;

  constructor(world: World, keyspace: string) {
    this.#world = world;
    this.#keyspace = keyspace;
  }

  /** Every second one is too long for a write record. */
  value(mode: KeyMode, key: string, number: number): Uint8Array {
    const text = `${number} ${this.#keyspace} ${mode} ${key}`.padEnd(300 * (number % 2));
    return keyToBytes((text + PAST_EXPIRY) as Key);
  }

  /** `pairs` ascend. */
  checkRawScan(pairs: readonly KeyValue[]): void {
    const found = this.#numbers("raw", pairs);
    const missing = [...this.keptKeys].find((key) => !found.has(key));
    this.expect(missing === undefined, `raw key ${missing} was never deleted, and is missing`);
  }

  /** Returns the number of the transaction that the scan shows. */
  checkSnapshot(pairs: readonly KeyValue[]): number {
    const found = this.#numbers("transactional", pairs);
    const numbers = VERSIONED_KEYS.map((key) => found.get(key) ?? 0);
    this.expect(new Set(numbers).size === 1, `a snapshot mixes transactions ${numbers.join(", ")}`);
    return numbers[0]!;
  }

  expect(holds: boolean, otherwise: string): void {
    if (holds) passed(this.#world, "keyspaces");
    else
      violated(this.#world, "keyspaces", `keyspace ${this.#keyspace}: ${otherwise}`, { nodes: [] });
  }

  #numbers(mode: KeyMode, pairs: readonly KeyValue[]): ReadonlyMap<string, number> {
    const found = new Map<string, number>();
    const isWatched =
      mode === "transactional" && watchedKeyspace(this.#world).name === this.#keyspace;
    let last: Key | undefined;
    for (const pair of pairs) {
      const [key, value] = [keyFromBytes(pair.key), keyFromBytes(pair.value)];
      // A backup of any keyspace may have been restored into this one.
      if (key.startsWith(`${RESTORED_PREFIX}${this.#keyspace}/`)) continue;
      // The change feed's checker judges these.
      if (isWatched && key.startsWith(FEED_PREFIX)) continue;
      const number = Number.parseInt(value, 10);
      const isOwn = value === keyFromBytes(this.value(mode, key, number));
      this.expect(
        isOwn,
        `${mode} key "${escaped(key)}" has the value "${escaped(value.slice(0, 40) as Key)}"`,
      );
      this.expect(last === undefined || last < key, `a ${mode} scan is out of order`);
      found.set(key, number);
      last = key;
    }
    return found;
  }
}
