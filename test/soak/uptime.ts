/**
 * The soak test without restarts. The data keeps its size, while clients, transactions, watches and
 * regions come and go. The memory and the file descriptors of each process must stay level.
 */
import { readdirSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { splitAt } from "../../bench/cluster/split.ts";
import { residentMemory } from "../../bench/storage/resources.ts";
import { Key } from "../../engine/base/bytes.ts";
import { connectTxn, type TxnClient } from "../../runtime/client/index.ts";
import { type Cluster, withCluster } from "../clients/cluster.ts";
import type { Tally } from "../clients/tally.ts";
import { PATIENT } from "./cluster.ts";
import { growthOf } from "./growth.ts";

const ROUND_MS = 60_000;
const MAX_GROWTH = { mib: 16, descriptors: 10 } as const;
const REGIONS = 10;
/**
 * The memtables and the cache fill, and GC and merges begin, within the first minutes. With a
 * larger memory limit, this load would need most of an hour to cause one full collection of V8.
 */
const PLAN = {
  pds: 1,
  stores: 3,
  storeConfig: `
memory-usage-limit = "256MiB"
storage.block-cache.capacity = "4MiB"
rocksdb.defaultcf.write-buffer-size = "1MiB"`,
  pdConfig: `
gc.life-time = "3m"
gc.run-interval = "1m"
schedule.split-merge-interval = "20s"`,
} as const;

type Sample = Readonly<Record<keyof typeof MAX_GROWTH, number>>;

const keyOf = (i: number): string => `k${i % REGIONS}/${i % 500}`;

export async function soakWithoutRestarts(minutes: number, tally: Tally): Promise<void> {
  const samples = new Map<string, Sample[]>();
  const run = (): Promise<void> =>
    withCluster(PLAN, (cluster) => runRounds(cluster, minutes, samples));
  if (!(await tally.check("no call fails", run))) return;
  for (const [name, own] of samples) {
    const mib = growthOf(own.map((one) => one.mib));
    const descriptors = growthOf(own.map((one) => one.descriptors));
    const title = `${name} stays level: it grew by ${mib} MiB and ${descriptors} descriptors`;
    if (mib <= MAX_GROWTH.mib && descriptors <= MAX_GROWTH.descriptors) tally.passed(title);
    else tally.failed(title, `the limits are ${MAX_GROWTH.mib} and ${MAX_GROWTH.descriptors}`);
  }
}

async function runRounds(
  cluster: Cluster,
  rounds: number,
  samples: Map<string, Sample[]>,
): Promise<void> {
  const pids = new Map([...cluster.pds, ...cluster.stores].map((node) => [node.name, node.pid()!]));
  pids.set("client", process.pid);
  const { client, close } = connectTxn(cluster.endpoints);
  const watch = async (): Promise<void> => {
    for await (const _ of client.watch({ prefix: "k" }));
    throw new Error("the watch has ended");
  };
  const load = async (): Promise<void> => {
    for (let round = 1; round <= rounds; round += 1) {
      await Promise.all([runLoad(cluster, client, round), sleep(ROUND_MS)]);
      const texts = [...pids].map(([name, pid]) => {
        const mib = Math.round(residentMemory(pid) / 2 ** 20);
        const descriptors = readdirSync(`/proc/${pid}/fd`).length;
        samples.set(name, [...(samples.get(name) ?? []), { mib, descriptors }]);
        return `${name} ${mib}/${descriptors}`;
      });
      console.log(`# round ${round}, resident MiB/descriptors: ${texts.join(", ")}`);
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
