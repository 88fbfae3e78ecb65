/**
 * The soak test without restarts. The data keeps its size, while clients, transactions, watches and
 * regions come and go. The live heap, the resident memory and the file descriptors of each process
 * must stay level.
 */
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { waitFor } from "../../../bench/cluster/processes.ts";
import { splitAt } from "../../../bench/cluster/split.ts";
import { residentMemory } from "../../../bench/cluster/usage.ts";
import { Key } from "../../../engine/base/bytes.ts";
import { connectTxn, type TxnClient } from "../../../client/index.ts";
import { type Cluster, withCluster } from "../../rig/tikv-clients/cluster.ts";
import type { Tally } from "../../rig/runner/tally.ts";
import { PATIENCE_MS, PATIENT } from "./cluster.ts";
import { judge, LIMITS, MINUTES_PER_DAY, type Sample } from "./growth.ts";
import { HeapProbes, liveBytes } from "./live-heap.ts";

const ROUND_MS = 60_000;
const MIB = 2 ** 20;
const REGIONS = 10;
/** The stores have default settings. PD's make GC and merges begin within the first minutes. */
const PLAN = {
  pds: 1,
  stores: 3,
  pdConfig: `
gc.life-time = "3m"
gc.run-interval = "1m"
schedule.split-merge-interval = "20s"`,
} as const;

const keyOf = (i: number): string => `k${i % REGIONS}/${i % 500}`;

/** `leakMibPerDay` is planted in the last store. */
export async function soakWithoutRestarts(
  minutes: number,
  leakMibPerDay: number,
  tally: Tally,
): Promise<void> {
  const samples = new Map<string, Sample[]>();
  const directory = mkdtempSync(join(tmpdir(), "rutile-heaps-"));
  const probes = new HeapProbes(directory);
  const sampleAll = async ({ pds, stores }: Cluster, round: number): Promise<void> => {
    probes.request({ pid: stores.at(-1)!.pid()!, bytes: (leakMibPerDay * MIB) / MINUTES_PER_DAY });
    const pids = new Map([...pds, ...stores].map((node) => [node.name, node.pid()!]));
    const texts: string[] = [];
    for (const [name, pid] of pids.set("client", process.pid)) {
      const one = await sample(probes, pid);
      samples.set(name, [...(samples.get(name) ?? []), one]);
      texts.push(`${name} ${one.liveMib.toFixed(2)}/${one.residentMib}/${one.descriptors}`);
    }
    console.log(`# round ${round}, live MiB/resident MiB/descriptors: ${texts.join(", ")}`);
  };
  const hasRun = await tally.check("no call fails", () =>
    withCluster({ ...PLAN, env: probes.env }, (cluster) => runRounds(cluster, minutes, sampleAll)),
  );
  rmSync(directory, { recursive: true });
  if (!hasRun) return;
  for (const [name, own] of samples) {
    const { isLevel, growth } = judge(own);
    const title = `${name} stays level: it grew by ${growth}`;
    if (isLevel) tally.passed(title);
    else tally.failed(title, `the limits are ${LIMITS}`);
  }
}

async function sample(probes: HeapProbes, pid: number): Promise<Sample> {
  let bytes = pid === process.pid ? await liveBytes() : undefined;
  await waitFor(`each thread of process ${pid} reports its heap`, PATIENCE_MS, async () =>
    Promise.resolve((bytes ??= probes.bytesOf(pid)) !== undefined),
  );
  return {
    liveMib: bytes! / MIB,
    residentMib: Math.round(residentMemory(pid) / MIB),
    descriptors: readdirSync(`/proc/${pid}/fd`).length,
  };
}

async function runRounds(
  cluster: Cluster,
  rounds: number,
  afterRound: (cluster: Cluster, round: number) => Promise<void>,
): Promise<void> {
  const { client, close } = connectTxn(cluster.endpoints);
  const watch = async (): Promise<void> => {
    for await (const _ of client.watch({ prefix: "k" }));
    throw new Error("the watch has ended");
  };
  const load = async (): Promise<void> => {
    for (let round = 1; round <= rounds; round += 1) {
      await Promise.all([runLoad(cluster, client, round), sleep(ROUND_MS)]);
      await afterRound(cluster, round);
    }
  };
  await Promise.race([load(), watch()]).finally(close);
}

async function runLoad(cluster: Cluster, client: TxnClient, round: number): Promise<void> {
  await splitAt(
    cluster,
    Array.from({ length: REGIONS }, (_, i) => Key(`k${i}`)),
    false,
  );
  await repeat(600, 32, (i) =>
    client.transaction(
      async (t) => {
        await t.get(keyOf(i));
        await t.put(keyOf(i), String(round));
        await t.put(`session/${round}/${i}`, "x", { expireInMs: 5000 });
      },
      { ...PATIENT, pessimistic: i % 3 === 0 },
    ),
  );
  await repeat(100, 8, async (i) => {
    const t = await client.begin({ ...PATIENT, pessimistic: true });
    await t.getForUpdate(`lock/${round}/${i >> 2}`);
    await t.rollback();
  });
  // These transactions are never ended.
  await repeat(300, 32, async (i) => {
    for await (const _ of (await client.begin(PATIENT)).scan({ start: keyOf(i), pageSize: 2 }))
      break;
  });
  await repeat(30, 30, async (i) => {
    for await (const _ of client.watch({ prefix: keyOf(i), snapshot: true })) break;
  });
  await repeat(30, 6, async (i) => {
    const brief = connectTxn(cluster.endpoints);
    await brief.client.put(`brief/${i}`, "x", PATIENT).finally(brief.close);
    const page = i % 2 === 0 ? "metrics" : `pd/api/v1/region/key/a${round}-${i}`;
    await (await fetch(`http://${cluster.endpoints}/${page}`)).text();
  });
}

async function repeat(
  count: number,
  callers: number,
  work: (i: number) => Promise<unknown>,
): Promise<void> {
  let next = 0;
  const call = async (): Promise<void> => {
    while (next < count) await work(next++);
  };
  await Promise.all(Array.from({ length: callers }, call));
}
