/** The cases of the comparison. `main.ts` runs this script in namespaces of its own. */
import { availableParallelism, loadavg } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { median, printTable } from "../../../bench/measure.ts";
import type { ScenarioDefinition } from "../../../proptest/index.ts";
import { latencyText, lengthMs } from "../../../sim/runs/deployment/downtime.ts";
import { ZONES } from "../../rig/cluster/zones/cluster.ts";
import { loadDefinition, measure } from "../../rig/sim/deployments.ts";
import type { RealClient } from "../../rig/tikv-clients/real-client.ts";
import { type Figures, RealCluster, ROUND_TRIP_MS, STARTS } from "./real.ts";

interface Case {
  readonly name: string;
  readonly simulated: (zone: string) => ScenarioDefinition;
  readonly real: (cluster: RealCluster, zone: string) => Promise<void>;
}

/** Longer than the failover of every client, so that the servers' return ends no outage. */
const LOSS_SECONDS = 40;
const CUT_SECONDS = 20;
const DOWN_MS = 2000;
const LOSS = { at: "3s", for: `${LOSS_SECONDS}s` } as const;

const during = (seconds: number, end: () => void): Promise<void> => sleep(seconds * 1000).then(end);

/** The clients are in zone a, and `zone` is one of the others. */
const CASES: readonly Case[] = [
  {
    name: "a store is killed",
    simulated: (zone) => ({
      faults: [{ type: "crash", target: `store ${ZONES.indexOf(zone) + 1}`, ...LOSS }],
    }),
    real: ({ zones }, zone) =>
      zones.restart(zone, "tikv-server", (one) =>
        Promise.all([one.kill(), sleep(LOSS_SECONDS * 1000)]),
      ),
  },
  {
    name: "a zone is lost",
    simulated: (zone) => ({ faults: [{ type: "power-loss", target: `zone ${zone}`, ...LOSS }] }),
    real: ({ zones }, zone) => during(LOSS_SECONDS, zones.relay.isolate(zone)),
  },
  {
    name: "a zone freezes",
    simulated: (zone) => ({ faults: [{ type: "pause", target: `zone ${zone}`, ...LOSS }] }),
    real: ({ zones }, zone) => during(LOSS_SECONDS, zones.freeze(zone)),
  },
  {
    name: "the clients' link to a zone is cut",
    simulated: (zone) => ({
      faults: [
        { type: "cut-link", target: ["zone a", `zone ${zone}`], at: "3s", for: `${CUT_SECONDS}s` },
      ],
    }),
    real: ({ zones }, zone) => during(CUT_SECONDS, zones.relay.cut("a", zone)),
  },
  {
    name: "the link between the other zones is cut",
    simulated: () => ({
      faults: [
        { type: "cut-link", target: ["zone b", "zone c"], at: "3s", for: `${CUT_SECONDS}s` },
      ],
    }),
    real: ({ zones }) => during(CUT_SECONDS, zones.relay.cut("b", "c")),
  },
  {
    name: "a rolling restart",
    simulated: () => ({ steps: [{ type: "rolling-restart", at: "3s", for: `${DOWN_MS}ms` }] }),
    async real(cluster) {
      for (const zone of ZONES) {
        const addresses = cluster.zones.addressesOf(zone);
        await cluster.ctl("may-stop", ...addresses);
        await Promise.all(
          ["pd-server", "tikv-server"].map((command) =>
            cluster.zones.restart(zone, command, (one) => one.stop().then(() => sleep(DOWN_MS))),
          ),
        );
        for (const address of addresses) await cluster.ctl("serving", address);
      }
    },
  },
];

const { directory, rounds, only, client } = JSON.parse(process.argv[2]!) as {
  directory: string;
  rounds: number;
  only: string;
  client?: RealClient;
};

/** Also returns the zone of PD's leader, which the real trial then has too. */
async function simulate(definition: ScenarioDefinition, seed: number): Promise<[Figures, string]> {
  const zones = Object.fromEntries(ZONES.map((zone) => [zone, {}]));
  const cluster = { zones, roundTrips: `${ROUND_TRIP_MS}ms`, regions: STARTS.length };
  const workload = { type: "registers", clients: 1, interval: "10s" };
  const run = await measure(await loadDefinition({ cluster, workload, ...definition }), seed);
  const [, member] = /pd (\d) leads PD/.exec(run.lines.map(({ text }) => text).join("\n"))!;
  const { read, commit } = run.clients[0]!.medianMs;
  const figures = {
    "writes unavailable": lengthMs(run.writesUnavailable),
    "a read before": read.before,
    "a commit before": commit.before,
    "a read during": read.during,
    "a commit during": commit.during,
  };
  return [figures, ZONES[Number(member) - 1]!];
}

function spreadText(trials: readonly Figures[], name: keyof Figures): string {
  const times = trials.flatMap((one) => one[name] ?? []);
  if (times.length === 0) return "-";
  const range = [Math.min(...times), Math.max(...times)].map(latencyText).join(" to ");
  return `${latencyText(median(times))} (${range})`;
}

// A simulation would hold up the relay between the real zones, so all come first.
const plans = [];
for (const one of CASES.filter(({ name }) => name.includes(only))) {
  const trials = [];
  for (let seed = 1; seed <= rounds; seed++) {
    const zone = ZONES[1 + (seed % 2)]!;
    const [simulated, leader] = await simulate(one.simulated(zone), seed);
    console.log(
      `${one.name} (${zone}; ${leader} leads PD), simulated: ${JSON.stringify(simulated)}`,
    );
    trials.push({ zone, leader, simulated });
  }
  plans.push({ ...one, trials });
}
const cluster = await RealCluster.start(directory, client);
const rows: string[][] = [];
for (const { name, real, trials } of plans) {
  const results: Figures[][] = [];
  for (const { zone, leader, simulated } of trials) {
    const figures = await cluster.measure(leader, () => real(cluster, zone));
    console.log(`${name} (${zone}; ${leader} leads PD), real: ${JSON.stringify(figures)}`);
    results.push([simulated, ...figures]);
  }
  for (const figure of Object.keys(trials[0]!.simulated) as (keyof Figures)[]) {
    const cells = [0, 1, 2].map((i) =>
      spreadText(
        results.flatMap((one) => one[i] ?? []),
        figure,
      ),
    );
    rows.push([`${name}: ${figure}`, ...cells]);
  }
}
console.log(`load average ${loadavg()[1]!.toFixed(1)} on ${availableParallelism()} cores`);
printTable(["median (range)", "simulated", "rutile/client", "client-go"], rows);
// The end of this process ends all others of the namespace.
process.exit(0);
