/** A healthy simulated cluster for the client library, with which tests talk as users do. */
import { setImmediate as drain } from "node:timers/promises";
import type { Key } from "../../../engine/base/bytes.ts";
import { Backoff } from "../../../client/core/calls/backoff.ts";
import { Cluster } from "../../../client/core/routing/cluster.ts";
import type { Ports } from "../../../client/core/ports.ts";
import type { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { SplitRegionRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { calm } from "../../../scenarios/calm.ts";
import { build } from "../../../sim/build.ts";
import type { CheckName } from "../../../sim/checkers/verdict.ts";
import { startLater } from "../../../sim/kernel/machines/process.ts";
import type { World } from "../../../sim/kernel/world.ts";
import type { Scenario } from "../../../sim/runs/scenario.ts";
import { asyncClient } from "../../../sim/workloads/async-client.ts";
import { libraryOf } from "../../../sim/workloads/library.ts";
import { endpointsOf } from "../../../sim/kernel/endpoints.ts";
import { runUntil } from "../../../sim/kernel/loop.ts";
import { QUICK } from "../sim/running.ts";

const EMPTY: Scenario = {
  ...calm,
  workload: { ...calm.workload, registers: 0, inserts: 0, timestamps: 0, splits: 0 },
  settings: "usual",
};

const STEP_US = 10_000;
/** No conversation takes as long in virtual time. */
const PATIENCE_US = 60_000_000;

export class SimulatedCluster {
  readonly world: World;

  constructor(
    seed: string,
    stores: 1 | 3 = 3,
    knobs: Scenario["knobs"] = {},
    ignoredChecks: readonly CheckName[] = [],
  ) {
    const cluster = { stores: [stores], members: [1], replicas: [stores] };
    const { world } = build({ ...EMPTY, cluster, knobs }, seed, drain, { ...QUICK, ignoredChecks });
    for (const machine of world.servers) startLater(world, machine, 1000);
    this.world = world;
  }

  /** Runs `body` as a client, and the world with it until it has ended. */
  async run(body: (txn: TxnClient, ports: Ports) => Promise<void>): Promise<void> {
    const world = this.world;
    const talk: { ended: boolean; problem?: Error } = { ended: false };
    const client = asyncClient(world, world.servers.length, "test", async (ports) => {
      try {
        await body(libraryOf(world, ports).txn, ports);
      } catch (error) {
        talk.problem = error instanceof Error ? error : new Error(String(error));
      }
      talk.ended = true;
    });
    client.start();
    const untilUs = world.timeUs + PATIENCE_US;
    while (!talk.ended && world.timeUs < untilUs) {
      await runUntil(world, world.timeUs + STEP_US);
      const { violation } = world.checks;
      if (violation !== undefined) throw new Error(`${violation.check}: ${violation.text}`);
    }
    if (talk.problem !== undefined) throw talk.problem;
    if (!talk.ended) throw new Error("the conversation does not end");
  }

  /** Another client, for use within `run`. */
  clientOf(ports: Ports): TxnClient {
    return libraryOf(this.world, ports).txn;
  }

  /** A connection for raw keys, for use within `run`. */
  rawClusterOf(ports: Ports): Cluster {
    return new Cluster(ports, endpointsOf(this.world), "raw", undefined);
  }

  /** Has a region split at `key`, so that there is one that begins there. */
  split(key: string): Promise<void> {
    return this.run(async (_, ports) => {
      const { cluster } = libraryOf(this.world, ports);
      const backoff = new Backoff(ports, PATIENCE_US / 1000, undefined);
      const options = { timeoutMs: 1000, repeatable: true } as const;
      await cluster.send(backoff, key as Key, options, (context) => ({
        method: "SplitRegion",
        request: SplitRegionRequest.make({ context, splitKeys: [key as Key] }),
      }));
    });
  }
}
