/** Clients that write an increasing number to keys of their own, in one transaction. */
import { EMPTY_BYTES, type Key, keyFromBytes } from "../../engine/base/bytes.ts";
import type { Timestamp } from "../../engine/base/timestamp.ts";
import type { Cluster } from "../../client/core/routing/cluster.ts";
import { ClientError } from "../../client/core/errors.ts";
import { keyFailure } from "../../client/core/locks/key-errors.ts";
import type { TxnClient } from "../../client/core/txn/txn-client.ts";
import { Op } from "../../engine/protocol/gen/kvrpcpb.ts";
import { seededDraws } from "../base/decisions/decisions.ts";
import { chance, pick, pickWeighted, type Random } from "../base/random.ts";
import { tidbPrefix } from "../cluster/keyspaces.ts";
import { asynchronous } from "./async-client.ts";
import { attempt, type Caller, commit, expect, holdGc, send, valuesOf } from "./calls.ts";
import type { Counts, WorkloadDefinition } from "./definition.ts";
import { failureOf, libraryOf, type Mix, mixOf, modeOf, PATIENCE, readerOf } from "./library.ts";

const THINK_US = 300_000;
/** TiDB's point gets outside a transaction read at this timestamp. */
const MAX_TS = 2n ** 64n - 1n;

export const RARE_READS: WorkloadDefinition<Counts<"rareReaders">> = {
  count: ({ rareReaders = 0 }) => rareReaders,
  /**
   * Reads its own writes by requests that other workloads seldom send. Each must show the last
   * acknowledged transaction or a later one.
   */
  client: asynchronous(async (context, ports, operate) => {
    const { world } = context;
    const { cluster, txn } = libraryOf(world, ports);
    const counters = new Counters(context, txn);
    const reads = [
      ["latest get", (random: Random) => getLatest(cluster, pick(random, counters.keys))],
      ["MVCC get", (random: Random) => getRecords(cluster, pick(random, counters.keys))],
      ["paged scan", (random: Random) => counters.scan(random)],
    ] as const;
    await operate(THINK_US, async (random) => {
      await attempt(context, "overwrite", counters.write(random), "unknown");
      const [what, read] = pick(random, reads);
      const judge = (found: readonly number[]): void => {
        const { acknowledged, attempted } = counters;
        const holds = found.every(
          (one) => one === found[0] && one >= acknowledged && one <= attempted,
        );
        expect(
          context,
          "committed reads",
          holds,
          `finds ${found.join()} by a ${what}, after ${acknowledged} was acknowledged`,
        );
      };
      await attempt(context, `rare read: ${what}`, read(random).then(judge), "refused");
    });
  }),
  features: {
    "rare reads": { enable: { rareReaders: 1 }, happened: /^rare read: (latest|MVCC) get$/ },
  },
};

export const GC_BARRIERS: WorkloadDefinition<Counts<"barrierHolders" | "collectors">> = {
  count: ({ barrierHolders = 0 }) => barrierHolders,
  /** A snapshot behind a GC barrier must stay readable until the barrier moves. */
  client: asynchronous(async (context, ports, operate) => {
    const { world, name } = context;
    const { cluster, txn } = libraryOf(world, ports);
    const counters = new Counters(context, txn);
    let held: Timestamp | undefined;
    const moveBarrier = async (random: Random): Promise<void> => {
      held = undefined;
      const at = await txn.timestamp(PATIENCE);
      await holdGc(world, cluster, name, at);
      await counters.scan(random, at);
      held = at;
    };
    const readAgain = async (random: Random): Promise<void> => {
      const failure = await failureOf(counters.scan(random, held));
      expect(
        context,
        "safe points",
        failure?.reason !== "expired",
        `finds that GC has passed its barrier ${held}`,
      );
      if (failure !== undefined) throw failure;
    };
    const kinds: readonly (readonly [number, readonly [string, typeof readAgain]])[] = [
      [1, ["set barrier", moveBarrier]],
      [4, ["overwrite", (random) => counters.write(random)]],
      [4, ["read at a barrier", readAgain]],
    ];
    await operate(THINK_US, async (random) => {
      const [kind, run] = held === undefined ? kinds[0]![1] : pickWeighted(random, kinds);
      await attempt(context, kind, run(random), "unknown");
    });
  }),
  features: {
    "GC barriers": {
      enable: { barrierHolders: 1, collectors: 1 },
      happened: /^read at a barrier$/,
    },
  },
};

class Counters {
  readonly keys: readonly Key[];
  /** The numbers of the last transaction that was acknowledged, and of the last that began. */
  acknowledged = 0;
  attempted = 0;
  readonly #prefix: string;
  readonly #txn: TxnClient;
  readonly #mix: Mix;

  constructor({ world, name }: Caller, txn: TxnClient) {
    this.#prefix = `${tidbPrefix(world)}own/${name}/`;
    this.#txn = txn;
    this.#mix = mixOf(seededDraws(world.decisions, `client/${name}`));
    this.keys = ["a", "b", "c"].map((suffix) => (this.#prefix + suffix) as Key);
  }

  async write(random: Random): Promise<void> {
    const number = ++this.attempted;
    const pairs = this.keys.map((key) => [key, String(number)] as const);
    await commit(this.#txn, pairs, modeOf(random, this.#mix));
    this.acknowledged = number;
  }

  /** The number of each key, 0 for a missing one, by a scan in either direction at any replica. */
  async scan(random: Random, at?: Timestamp): Promise<readonly number[]> {
    const snapshot = await this.#txn.snapshot(at, { ...readerOf(random), ...PATIENCE });
    const options = { reverse: chance(random, 500_000), pageSize: pick(random, [1, 256]) };
    const found = await valuesOf(snapshot.scan({ prefix: this.#prefix, ...options, ...PATIENCE }));
    return this.keys.map((key) => numberIn(found.get(key) ?? EMPTY_BYTES));
  }
}

const numberIn = (value: Uint8Array): number => Number(keyFromBytes(value));

async function getLatest(cluster: Cluster, key: Key): Promise<number[]> {
  const { error, value } = await send(cluster, key, "KvGet", { key, version: MAX_TS });
  if (error !== undefined) throw keyFailure(error);
  return [numberIn(value)];
}

/** The highest number in the key's lock and write records. */
async function getRecords(cluster: Cluster, key: Key): Promise<number[]> {
  const { error, info } = await send(cluster, key, "MvccGetByKey", { key });
  if (error !== "") throw new ClientError("refused", error);
  const records = [...(info?.writes ?? []), ...(info?.lock === undefined ? [] : [info.lock])];
  // The value of a protected rollback is a marker.
  const puts = records.filter(({ type }) => type === Op.Put);
  return [Math.max(0, ...puts.map(({ shortValue }) => numberIn(shortValue)))];
}
