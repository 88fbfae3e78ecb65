/**
 * The faults of one round: every kind once, in a drawn order. Those of nodes, of clocks and of the
 * backup form three sequences, which run at the same time.
 */
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { waitFor } from "../../../bench/cluster/processes.ts";
import { MEMBERS, STORES } from "../../rig/cluster/partitions/cluster.ts";
import { type Fault, faultsOf } from "../../rig/cluster/partitions/nemesis.ts";
import type { Draw } from "../../rig/cluster/partitions/workload.ts";
import { PATIENCE_MS, type SoakCluster } from "./cluster.ts";
import { type Load, PLACES } from "./load.ts";
import { FOLLOW_TIMEOUT_MS, type LogBackup } from "./log-backup.ts";
import type { Recorder } from "./record.ts";
import { type Outage, OUTAGES } from "./s3-proxy.ts";

/** Longer than an election and a lease. */
const MIN_FAULT_MS = 5000;
const CLOCK_OFF_MS = 10_000;

interface Step {
  readonly name: string;
  /** Injects the fault and ends it. */
  run(): Promise<void>;
}

const until = (what: string, holds: () => boolean): Promise<void> =>
  waitFor(what, PATIENCE_MS, () => Promise.resolve().then(holds));

export class Faults {
  /** By host: the stores that were killed below a running supervisor. */
  readonly storeKills: Map<string, number> = new Map();
  readonly #cluster: SoakCluster;
  readonly #backup: LogBackup;
  readonly #recorder: Recorder;

  constructor(cluster: SoakCluster, backup: LogBackup, recorder: Recorder) {
    this.#cluster = cluster;
    this.#backup = backup;
    this.#recorder = recorder;
  }

  /** Takes `spanMs`, or longer if the cluster recovers slowly. */
  async inject(round: number, load: Load, spanMs: number): Promise<void> {
    const sequence = async (name: string, stepsOf: (draw: Draw) => Step[]): Promise<void> => {
      const [draw, endMs] = [this.#recorder.stream(`${round}/${name}`), performance.now() + spanMs];
      for (const steps = stepsOf(draw); steps.length > 0;) {
        const [step] = steps.splice(draw(steps.length), 1) as [Step];
        const shareMs = (endMs - performance.now()) / (steps.length + 1);
        const share = sleep(Math.max(0, shareMs));
        this.#recorder.note(step.name);
        await step.run();
        this.#recorder.count(`faults: ${step.name}`);
        await share;
      }
    };
    await Promise.all([
      sequence("nodes", (draw) => this.#ofNodes(load, draw)),
      sequence("clocks", (draw) => this.#ofClocks(draw)),
      sequence("backup", (draw) => this.#ofBackup(draw)),
    ]);
    await load.progress("after the faults");
  }

  #ofNodes(load: Load, draw: Draw): Step[] {
    const { nodes } = this.#cluster;
    return [...faultsOf(nodes), this.#killStore(draw)].map((fault) => ({
      name: fault.name,
      run: async () => {
        const place = PLACES[draw(PLACES.length)]!;
        const store = await nodes.regionLeader(
          this.#cluster.storedKey(place.tenant, `${place.prefix}r`),
        );
        const member = await nodes.placementLeader();
        for (const [host, node] of nodes.processes) {
          if (!node.alive()) throw new Error(`${host} has ended by itself`);
        }
        const end = await fault.inject({ store, member });
        const progress = (when: string): Promise<void> =>
          load.progress(`${when} "${fault.name}" (${store}, ${member})`, [place]);
        if (fault.isTolerated) await Promise.all([progress("during"), sleep(MIN_FAULT_MS)]);
        end();
        if (!fault.isTolerated) await progress("after");
      },
    }));
  }

  #killStore(draw: Draw): Fault {
    const storesOf = (host: string): number[] =>
      this.#cluster.nodes.network
        .pids(host)
        .filter((pid) => readFileSync(`/proc/${pid}/cmdline`, "utf8").includes("supervised-store"));
    return {
      name: "kill one store of a node",
      isTolerated: true,
      inject: async ({ store: host }) => {
        let pids: number[] = [];
        await until(`${host} runs two stores`, () => (pids = storesOf(host)).length === 2);
        const victim = pids[draw(2)]!;
        process.kill(victim, "SIGKILL");
        this.storeKills.set(host, (this.storeKills.get(host) ?? 0) + 1);
        await until(`${host} restarts its store`, () =>
          storesOf(host).some((pid) => !pids.includes(pid)),
        );
        return () => undefined;
      },
    };
  }

  /** Each host gets an offset of its own, and is then put right in one step. */
  #ofClocks(draw: Draw): Step[] {
    const step = (name: string, hosts: readonly string[], offsetMs: () => number): Step => ({
      name: `step the clocks of ${name}`,
      run: async () => {
        await Promise.all(hosts.map((host) => this.#cluster.stepClock(host, offsetMs())));
        await sleep(CLOCK_OFF_MS);
        await Promise.all(hosts.map((host) => this.#cluster.stepClock(host, 0)));
      },
    });
    return [
      step("the members forward", MEMBERS, () => 2000 + draw(30_000)),
      step("the members back", MEMBERS, () => -2000 - draw(90_000)),
      step("the stores", STORES, () => (draw(2) === 0 ? -1 : 1) * (2000 + draw(600_000))),
    ];
  }

  /** One of the outages outlasts the follower's `--timeout`. */
  #ofBackup(draw: Draw): Step[] {
    const [backup, long] = [this.#backup, OUTAGES[draw(OUTAGES.length)]];
    const { proxy } = backup;
    const interrupt = (outage: Outage): Step => ({
      name: `S3 ${outage}`,
      run: async () => {
        const { interrupted } = proxy;
        proxy.outage = outage;
        await until(`S3 ${outage}`, () => proxy.interrupted > interrupted || !backup.isRunning());
        await sleep(outage === long ? FOLLOW_TIMEOUT_MS + 2000 : draw(3000));
        proxy.outage = undefined;
        this.#recorder.count("S3: interrupted requests", proxy.interrupted - interrupted);
      },
    });
    const kill = async (): Promise<void> => {
      // The checks of the round report a follower that has ended.
      if (!backup.isRunning()) return;
      const restart = await backup.kill();
      await sleep(draw(5000));
      await restart();
    };
    return [...OUTAGES.map(interrupt), { name: "kill --follow", run: kill }];
  }
}
