/** Keys that one client changes by commits, imports and range deletions, one after another. */
import { Key, keyAfter, keyToBytes } from "../../../engine/base/bytes.ts";
import type { Timestamp } from "../../../engine/base/timestamp.ts";
import { Backoff } from "../../../engine/client/backoff.ts";
import { Cluster, REPEATABLE } from "../../../engine/client/cluster.ts";
import type { Ports, Signal } from "../../../engine/client/ports.ts";
import type { TxnClient } from "../../../engine/client/txn-client.ts";
import {
  DeleteRangeRequest,
  ImportRequest,
  Mutation,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { World } from "../../kernel/world.ts";
import { pick, type Random } from "../../base/random.ts";
import { failureOf, type Library, PATIENCE } from "../library.ts";
import { endpointsOf } from "../../kernel/endpoints.ts";

const STEP_MS = 250;
/** Such a commit exceeds a small buffer of the log, and two of its files. */
const LARGE_COMMIT_KEYS = 8;
const KINDS = ["import", "import", "delete", "delete", "commit", "wait"] as const;

export class OwnKeys {
  readonly #prefix: Key;
  readonly #txn: TxnClient;
  readonly #cluster: Cluster;
  readonly #keys = new Set<Key>();
  /** Imported with one attempt, so that no late one can bring them back. */
  readonly #deletable: Key[] = [];
  /** The keys at times when no change was in progress. */
  readonly #history = new Map<Timestamp, readonly Key[]>();
  #unanswered = 0;
  #written = 0;
  /** False once the outcome of a change is unknown. */
  isKnown = true;

  constructor(prefix: Key, world: World, ports: Ports, { txn }: Library) {
    const tikv: Ports["transport"]["tikv"] = async (address, call, options) => {
      const answer = await ports.transport.tikv(address, call, options);
      if (!answer.ok) this.#unanswered += 1;
      return answer;
    };
    const counting = { ...ports, transport: { ...ports.transport, tikv } };
    this.#prefix = prefix;
    this.#txn = txn;
    this.#cluster = new Cluster(counting, endpointsOf(world), "transactional");
  }

  timesIn(from: Timestamp, to: Timestamp): Timestamp[] {
    return [...this.#history.keys()].filter((time) => time >= from && time <= to);
  }

  keysAt(timestamp: Timestamp): readonly Key[] {
    return this.#history.get(timestamp)!;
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
    const backoff = new Backoff(cluster.ports, PATIENCE.timeoutMs, undefined);
    const nextKey = (): Key => Key(`${this.#prefix}${1000 + this.#written++}`);
    const key = nextKey();
    if (kind === "commit") {
      const isLarge = mustBeLarge || this.#written % 3 === 0;
      const keys = [key, ...Array.from({ length: isLarge ? LARGE_COMMIT_KEYS - 1 : 0 }, nextKey)];
      await this.#txn.transaction((t) => Promise.all(keys.map((one) => t.put(one, one))), PATIENCE);
      for (const one of keys) this.#keys.add(one);
    } else if (kind === "import") {
      const mutations = [Mutation.make({ key, value: keyToBytes(key) })];
      const commitVersion = await cluster.placement.timestamp(backoff);
      const before = this.#unanswered;
      const { error } = await cluster.send(backoff, key, REPEATABLE, (context) => ({
        method: "KvImport",
        request: ImportRequest.make({ mutations, commitVersion, context }),
      }));
      this.isKnown = error === "";
      this.#keys.add(key);
      if (this.#unanswered === before) this.#deletable.push(key);
    } else if (kind === "delete" && this.#deletable.length > 0) {
      const startKey = this.#deletable.shift()!;
      const { error } = await cluster.send(backoff, startKey, REPEATABLE, (context) => ({
        method: "KvDeleteRange",
        request: DeleteRangeRequest.make({ context, startKey, endKey: keyAfter(startKey) }),
      }));
      this.isKnown = error === "";
      this.#keys.delete(startKey);
    }
    if (!this.isKnown) return;
    this.#history.set(await cluster.placement.timestamp(backoff), [...this.#keys]);
  }
}
