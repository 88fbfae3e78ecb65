/**
 * `npm run check -- downtime` measures how long writes are down after a killed leader, a lost zone
 * and a rolling restart: in the simulator, and in the same cluster of real processes.
 */
import { availableParallelism, loadavg } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { Command } from "commander";
import { withNodes } from "../../../bench/cluster/nodes.ts";
import { median, printTable } from "../../../bench/measure.ts";
import { whole } from "../../../cli/common/numbers.ts";
import type { ScenarioDefinition } from "../../../proptest/index.ts";
import { lengthMs, timeText } from "../../../sim/runs/deployment/downtime.ts";
import { loadDefinition, measure } from "../../rig/sim/deployments.ts";
import { DOWN_MS, RealCluster, STARTS, ZONES } from "./real.ts";

interface Case {
  readonly name: string;
  readonly simulated: (round: number) => ScenarioDefinition;
  readonly real: (cluster: RealCluster, round: number, probe: () => void) => Promise<void>;
}

/** Longer than a failover, so that the servers' return ends no outage. */
const FAULT_SECONDS = 12;
const FAULT = { at: "1s", for: `${FAULT_SECONDS}s` } as const;

const CASES: readonly Case[] = [
  {
    name: "a leader is killed",
    simulated: () => ({ faults: [{ type: "crash", target: "leader", ...FAULT }] }),
    async real(cluster, round, probe) {
      const leaders = await cluster.leaders();
      const store = leaders[round % leaders.length]!;
      const killing = store.kill();
      probe();
      await Promise.all([killing, sleep(FAULT_SECONDS * 1000)]);
      await store.start();
    },
  },
  {
    name: "a zone is lost",
    simulated: (round) => ({
      faults: [{ type: "power-loss", target: `zone ${ZONES[round % ZONES.length]}`, ...FAULT }],
    }),
    // A stopped process is as silent as a machine without power.
    async real({ stores, members }, round, probe) {
      const zone = [stores, members].map((nodes) => nodes[round % ZONES.length]!);
      for (const node of zone) process.kill(node.pid()!, "SIGSTOP");
      probe();
      await sleep(FAULT_SECONDS * 1000);
      await Promise.all(zone.map((node) => node.kill().then(() => node.start())));
    },
  },
  {
    name: "a rolling restart",
    simulated: () => ({ steps: [{ type: "rolling-restart", at: "1s", for: `${DOWN_MS}ms` }] }),
    async real(cluster, _, probe) {
      probe();
      for (const [i, store] of cluster.stores.entries()) {
        const host = [store, cluster.members[i]!];
        await cluster.ctl("may-stop", ...host.map(({ address }) => address));
        await Promise.all(host.map((node) => node.stop()));
        await sleep(DOWN_MS);
        await Promise.all(host.map((node) => node.start()));
        for (const { address } of host) await cluster.ctl("serving", address);
      }
    },
  },
];

const { rounds } = new Command("npm run check -- downtime")
  .option("--rounds <n>", "the seeds, and the real trials, of each case", whole(1), 6)
  .parse()
  .opts<{ rounds: number }>();

async function column(
  kind: string,
  trial: (one: Case, round: number) => Promise<number>,
): Promise<string[]> {
  const cells: string[] = [];
  for (const one of CASES) {
    const times: number[] = [];
    for (let round = 0; round < rounds; round++) {
      times.push(await trial(one, round));
      console.log(`${one.name}, ${kind}, round ${round + 1}: ${timeText(times[round]!)}`);
    }
    const range = [Math.min(...times), Math.max(...times)].map(timeText).join(" to ");
    cells.push(`${timeText(median(times))} (${range})`);
  }
  return cells;
}

let real: readonly string[] = [];
await withNodes(async (nodes) => {
  const cluster = await RealCluster.start(nodes);
  real = await column("real", (one, round) =>
    cluster.downtimeOf((probe) => one.real(cluster, round, probe)),
  );
  console.log(`load average ${loadavg()[1]!.toFixed(1)} on ${availableParallelism()} cores`);
});
const simulated = await column("simulated", async (one, round) => {
  const zones = Object.fromEntries(ZONES.map((zone) => [zone, {}]));
  const cluster = { zones, regions: STARTS.length };
  const workload = { type: "registers", clients: 1, interval: "10s" };
  const scenario = await loadDefinition({ cluster, workload, ...one.simulated(round) });
  return lengthMs((await measure(scenario, round + 1)).writesUnavailable);
});
const rows = CASES.map(({ name }, i) => [name, simulated[i]!, real[i]!]);
printTable(["writes unavailable: median (range)", "simulated", "real"], rows);
