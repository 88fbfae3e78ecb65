/** The phases of the benchmark `metadata`. Each checks its outcome, and throws if it is wrong. */
import { execFile } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { assert } from "../../engine/base/assert.ts";
import { EVERYWHERE } from "../../engine/base/range.ts";
import { ClusterData } from "../../backup/core/cluster-data.ts";
import { callPd } from "../../client/core/pd/calls.ts";
import { DEFAULT_SIZES, type Run } from "../../backup/core/ports.ts";
import { Ending } from "../../client/core/calls/signals.ts";
import { TxnClient } from "../../client/core/txn/txn-client.ts";
import type { Node } from "../cluster/node.ts";
import { type Site, WITHIN_MS } from "./site.ts";

/** Measures `work` as one row of the table. A text that it returns is printed beside the row. */
export type Measure = (name: string, work: () => Promise<string | void>) => Promise<void>;

type Phase = (site: Site, measure: Measure, delaysMs: readonly number[]) => Promise<void>;

const LOST_STORE = 7;
const WATCH_ROUNDS = 5;

export const PHASES: Readonly<Record<string, Phase>> = {
  heartbeats: (site, measure) =>
    measure("a minute's heartbeats", () => site.report(site.allRegions())),
  tools,
  gc,
  backup,
  watch,
  failover,
  join,
  "lost-store": lostStore,
};

export async function firstReports(site: Site): Promise<void> {
  await site.report(site.allRegions());
  for (const member of site.members.slice(0, -1)) await untilCaughtUp(site, member);
}

async function tools(site: Site, measure: Measure): Promise<void> {
  const { address } = await site.leader();
  for (const route of ["/metrics", "/pd/api/v1/regions"]) {
    await measure(`GET ${route}`, async () => {
      const response = await fetch(`http://${address}${route}`);
      assert(response.ok, "the route answers");
      return `${(await response.arrayBuffer()).byteLength} bytes`;
    });
  }
  const args = [site.cli, "ctl", "health", "--pd", address];
  const health = (): Promise<string> =>
    new Promise((resolve) => {
      execFile(process.execPath, args, (_, out, error) => resolve(out.split("\n\n")[0] || error));
    });
  await measure("ctl health", health);
}

/** A client's safe point makes the leader run the same round as its own timer would. */
async function gc(site: Site, measure: Measure, delaysMs: readonly number[]): Promise<void> {
  const { cluster, load } = site;
  for (const delayMs of delaysMs) {
    Object.assign(load, { delayMs, scans: 0, mostScans: 0 });
    const safePoint = await cluster.placement.timestamp(site.backoff());
    await callPd(cluster, site.backoff(), "UpdateGCSafePoint", (header) => ({ header, safePoint }));
    await until(() => load.scans > 0, 10);
    await measure(`a round of GC at ${delayMs} ms`, async () => {
      const { placement } = cluster;
      await until(async () => (await placement.safePoints(site.backoff())).garbage >= safePoint);
      assert(load.scans >= site.regions.count, "GC has scanned every region");
      return `${load.scans} scans, at most ${load.mostScans} at once on a store`;
    });
  }
}

function backup(site: Site, measure: Measure): Promise<void> {
  const run: Run = {
    connect: () => site.connect(),
    digest: () => new Uint8Array(),
    stop: new Ending(),
    timeoutMs: WITHIN_MS,
    concurrency: 1,
    gcTtlSeconds: 1,
    sizes: DEFAULT_SIZES,
    onPhase: () => undefined,
  };
  const scope = { ...EVERYWHERE, mode: "transactional", keyspace: undefined, cf: "" } as const;
  return measure("divide a backup by region", async () => {
    const ranges = await new ClusterData(run, scope).byRegion([EVERYWHERE]);
    assert(ranges.length === site.regions.count, "the backup has a range for each region");
  });
}

/** Each round waits for the last, so that the work does not depend on the speed of the machine. */
async function watch(site: Site, measure: Measure): Promise<void> {
  const { load } = site;
  load.scans = 0;
  const events = new TxnClient(site.connect()).watch({ progress: true, timeoutMs: WITHIN_MS });
  const resolveUntil = async (event: Promise<unknown>): Promise<void> => {
    const ts = await site.cluster.placement.timestamp(site.backoff());
    let resolved = 0;
    do {
      if (resolved < load.subscriptions) for (const resolve of load.feeds) resolve(ts);
      resolved = load.subscriptions;
    } while ((await Promise.race([event, sleep(5000)])) === undefined);
  };
  const counts = (): string => `${load.subscriptions} subscriptions, ${load.scans} scans for locks`;
  await measure("start a watch of all keys", async () => {
    const first = events.next();
    await Promise.race([first, until(() => load.subscriptions >= site.regions.count)]);
    await resolveUntil(first);
    return counts();
  });
  await measure(`${WATCH_ROUNDS} resolved ts for each region`, async () => {
    for (let round = 0; round < WATCH_ROUNDS; round++) await resolveUntil(events.next());
    return counts();
  });
  await events.return();
}

async function failover(site: Site, measure: Measure): Promise<void> {
  const old = await site.leader();
  await old.kill();
  await measure("failover, until a timestamp", async () => {
    await site.cluster.placement.timestamp(site.backoff());
  });
  await untilCaughtUp(site, await site.leader());
  await measure("heartbeats to the new leader", () => site.report(site.allRegions()));
  await measure("the old leader restarts", async () => {
    await old.launch(site.cli);
    await untilCaughtUp(site, old);
  });
}

function join(site: Site, measure: Measure): Promise<void> {
  const member = site.members.at(-1)!;
  return measure("a member joins, until it votes", async () => {
    await member.launch(site.cli);
    await untilCaughtUp(site, member);
    await until(async () => {
      const all = await (await site.leader()).api<{ name: string; health: boolean }[]>("health");
      return all.some(({ name, health }) => name === member.name && health);
    });
  });
}

/** The scheduling limits are raised, because they and not PD's speed would decide the time. */
async function lostStore(site: Site, measure: Measure): Promise<void> {
  const { regions } = site;
  const api = `http://${(await site.leader()).address}/pd/api/v1`;
  const order = async (route: string, init: RequestInit): Promise<void> => {
    const response = await fetch(`${api}/${route}`, init);
    assert(response.ok, await response.text());
  };
  await order("stores/limit", { method: "POST", body: JSON.stringify({ rate: 200 }) });
  await order("config", { method: "POST", body: '{"replica-schedule-limit":1024}' });
  let left = site.allRegions().filter((index) => regions.hasPeerOn(index, LOST_STORE));
  const { length } = left;
  await measure("replace the peers of a lost store", async () => {
    regions.lostStore = LOST_STORE;
    await site.stores.get(LOST_STORE)!.close();
    site.stores.delete(LOST_STORE);
    await site.report(left);
    await order(`store/${LOST_STORE}?force=true`, { method: "DELETE" });
    await until(() => {
      left = left.filter((index) => regions.hasPeerOn(index, LOST_STORE));
      return left.length === 0;
    }, 1000);
    return `${length} peers`;
  });
}

/** Waits until the member's own catalog has all regions. */
function untilCaughtUp({ regions }: Site, member: Node): Promise<void> {
  const headers = { "pd-allow-follower-handle": "true", connection: "close" };
  return until(async () => {
    assert(member.running, `${member.name} has exited: ${member.output.slice(-2000)}`);
    const response = await fetch(`http://${member.address}/pd/api/v1/regions/count`, { headers });
    return ((await response.json()) as { count?: number }).count === regions.count;
  });
}

async function until(holds: () => boolean | Promise<boolean>, everyMs = 250): Promise<void> {
  for (const endMs = performance.now() + WITHIN_MS; !(await holds()); await sleep(everyMs))
    assert(performance.now() < endMs, "the phase ends within half an hour");
}
