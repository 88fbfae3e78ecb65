/** The steps that go through client-go. */
import { setTimeout as sleep } from "node:timers/promises";
import { Key } from "../../engine/base/bytes.ts";
import { encodeKey } from "../../engine/mvcc/keys.ts";
import { waitFor } from "../cluster/processes.ts";
import { regionOf } from "../cluster/region.ts";
import type { Cluster, Node } from "../cluster/rutile.ts";
import { buildGo } from "../go.ts";
import { BATCH_ROWS, Caller } from "./caller.ts";
import type { Outcome, Side, Step, Turn, Workload } from "./step.ts";

export type KeyStep = Step<Caller>;

export interface Rows {
  readonly api: "raw" | "txn";
  /** As in `caller/records.go`. */
  readonly records: "short-json" | "long-json" | "tidb-rows" | "noise";
  readonly order?: "ascending" | "random";
}

const LOAD_CALLERS = 4;
const FAULT_CALLERS = 16;

const ELECTION_WITHIN_MS = 60_000;
const JOIN_MS = 20_000;
const FIRST_KEY = encodeKey(Key("user000000000000"));

let binary: Promise<string | undefined> | undefined;
const callerBinary = (): Promise<string | undefined> => (binary ??= buildGo("bench/tikv/caller"));

export const keyWorkload = (
  { api, records, order = "ascending" }: Rows,
  steps: readonly KeyStep[],
): Workload<Caller> => ({
  steps,
  lacks: async () => ((await callerBinary()) === undefined ? "Go" : undefined),
  connect: async ({ endpoints }, { rows, values = records }) =>
    new Caller((await callerBinary())!, [endpoints, api, String(rows), values, order]),
});

/** Each round writes its share of the rows. */
export async function inBatches(
  call: "load" | "update",
  { client }: Side<Caller>,
  { round, rounds, rows }: Turn,
): Promise<Outcome> {
  const batchesBefore = (before: number): number =>
    Math.ceil((rows * before) / rounds / BATCH_ROWS);
  const batches = batchesBefore(round + 1) - batchesBefore(round);
  if (batches === 0) return { count: 0 };
  const outcome = await client.times(call, LOAD_CALLERS, batches);
  return { ...outcome, count: outcome.count * BATCH_ROWS };
}

export const LOAD: KeyStep = {
  title: "load, a row",
  kind: "needed",
  run: (side, turn) => inBatches("load", side, turn),
};

/** Makes 1,000 regions, which PD scatters. It has no figure. */
export const SPLIT: KeyStep = {
  title: "split",
  kind: "needed",
  async run({ client }, { round }) {
    if (round === 0) await client.times("split", 1, 1);
    return { count: 0 };
  },
};

/** One step for each number of callers. */
export const calls = (call: string, ...counts: readonly number[]): KeyStep[] =>
  counts.map((callers) => ({
    title: `${call}, ${callers === 1 ? "1 caller" : `${callers} callers`}`,
    kind: "repeated",
    run: ({ client }, { seconds }) => client.during(call, callers, () => sleep(seconds * 1000)),
  }));

export const FEED: KeyStep = {
  ...calls("insert and its event", 64)[0]!,
  end: ({ client }) => client.times("end of the feed", 1, 1),
};

export const IDLE: Step<unknown> = {
  title: "an idle second",
  kind: "repeated",
  run: (_, { seconds }) => sleep(seconds * 1000, { count: seconds }),
};

/** Updates rows from a second before `fault` until it has ended. */
const duringFault = (title: string, fault: (side: Side<Caller>) => Promise<void>): KeyStep => ({
  title,
  kind: "fault",
  run: (side) =>
    side.client.during("update in one phase", FAULT_CALLERS, async () => {
      await sleep(1000);
      await fault(side);
    }),
});

async function leaderOf(cluster: Cluster): Promise<string | undefined> {
  return (await regionOf(cluster.endpoints, FIRST_KEY))?.leader;
}

const leadingStore = async (cluster: Cluster): Promise<Node> =>
  cluster.storeAt((await leaderOf(cluster))!);

export const RESTART: KeyStep = duringFault("a store restarts", async ({ cluster, system }) => {
  const store = await leadingStore(cluster);
  await store.stop();
  await store.start(system.program);
  await sleep(5000);
});

export const JOIN: KeyStep = duringFault("a store is added", async ({ cluster, system }) => {
  await cluster.stores.at(-1)!.start(system.program);
  await sleep(JOIN_MS);
});

/** The store stays down, so this is the last step of its site. */
export const FAILOVER: KeyStep = duringFault("a leader is killed", async ({ cluster }) => {
  const store = await leadingStore(cluster);
  await store.kill();
  const isReplaced = async (): Promise<boolean> => (await leaderOf(cluster)) !== store.address;
  await waitFor("another store leads", ELECTION_WITHIN_MS, isReplaced);
  await sleep(2000);
});
