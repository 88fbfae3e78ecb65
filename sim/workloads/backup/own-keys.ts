/** Keys that one client changes by commits, imports and range deletions, one after another. */
import { Key, keyAfter, keyToBytes } from "../../../engine/base/bytes.ts";
import type { Timestamp } from "../../../engine/base/timestamp.ts";
import { Cluster } from "../../../client/core/routing/cluster.ts";
import type { Ports, Signal } from "../../../client/core/ports.ts";
import type { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { Mutation } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { pick, type Random } from "../../base/random.ts";
import { endpointsOf } from "../../kernel/endpoints.ts";
import type { World } from "../../kernel/world.ts";
import { backoffOf, notingLosses, send } from "../calls.ts";
import { failureOf, type Library, PATIENCE } from "../library.ts";

const STEP_MS = 250;
/** Such a commit exceeds a small buffer of the log, and two of its files. */
const LARGE_COMMIT_KEYS = 8;
/** Longer than a run, with all steps of its clocks. */
const LONG_LIFE_MS = 1e9;
const KINDS = ["import", "import", "delete", "delete", "commit", "wait"] as const;

export class OwnKeys {
  readonly #prefix: Key;
  readonly #txn: TxnClient;
  readonly #cluster: Cluster;
  /** Imported with one attempt, so that no late one can bring them back. */
  readonly #deletable: Key[] = [];
  /** Times when no change was in progress. */
  readonly #times: Timestamp[] = [];
  #unanswered = 0;
  #written = 0;
  /** False once the outcome of a change is unknown. */
  isKnown = true;

  constructor(prefix: Key, world: World, ports: Ports, { txn }: Library) {
    const counting = notingLosses(ports, () => (this.#unanswered += 1));
    this.#prefix = prefix;
    this.#txn = txn;
    this.#cluster = new Cluster(counting, endpointsOf(world), "transactional");
  }

  timesIn(from: Timestamp, to: Timestamp): Timestamp[] {
    return this.#times.filter((time) => time >= from && time <= to);
  }

  /** Only the first few changes bypass the feed, so that gaps can close. */
  async change(stop: Signal, random: Random): Promise<void> {
    for (let left = pick(random, [0, 2, 4]); this.isKnown && !stop.aborted; left--) {
      const kinds = left > 0 ? KINDS : KINDS.slice(-2);
      const failure = await failureOf(this.#step(pick(random, kinds)));
      this.isKnown &&= failure === undefined;
      await this.#cluster.ports.clock.sleep(STEP_MS, stop);
    }
  }

  commitLarge(): Promise<void> {
    return this.#step("commit", true);
  }

  async #step(kind: (typeof KINDS)[number], mustBeLarge = false): Promise<void> {
    const cluster = this.#cluster;
    const backoff = backoffOf(cluster);
    const nextKey = (): Key => Key(`${this.#prefix}${1000 + this.#written++}`);
    const key = nextKey();
    if (kind === "commit") {
      const isLarge = mustBeLarge || this.#written % 3 === 0;
      const keys = [key, ...Array.from({ length: isLarge ? LARGE_COMMIT_KEYS - 1 : 0 }, nextKey)];
      const options = this.#written % 4 === 1 ? { expireInMs: LONG_LIFE_MS } : {};
      await this.#txn.transaction(
        (t) => Promise.all(keys.map((one) => t.put(one, one, options))),
        PATIENCE,
      );
    } else if (kind === "import") {
      const mutations = [Mutation.make({ key, value: keyToBytes(key) })];
      const commitVersion = await cluster.placement.timestamp(backoff);
      const before = this.#unanswered;
      const { error } = await send(cluster, key, "KvImport", { mutations, commitVersion }, backoff);
      this.isKnown = error === "";
      if (this.#unanswered === before) this.#deletable.push(key);
    } else if (kind === "delete" && this.#deletable.length > 0) {
      const startKey = this.#deletable.shift()!;
      const range = { startKey, endKey: keyAfter(startKey) };
      const { error } = await send(cluster, startKey, "KvDeleteRange", range, backoff);
      this.isKnown = error === "";
    }
    if (this.isKnown) this.#times.push(await cluster.placement.timestamp(backoff));
  }
}
