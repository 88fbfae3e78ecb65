/** The etcd workload: its clients, and what must hold once the faults have ended. */
import { EtcdChecker } from "../../checkers/etcd.ts";
import { passed, violated } from "../../checkers/verdict.ts";
import type { Client, PlacementMachine, World } from "../../kernel/world.ts";
import { runUntil } from "../../kernel/loop.ts";
import { Watcher } from "./watcher.ts";
import { leaseClient, writerClient } from "./writers.ts";
import {
  type ClientContext,
  type Counts,
  sharedState,
  type WorkloadDefinition,
} from "../definition.ts";

const CLIENTS_PER_ROLE = 2;
const CHECK_US = 500_000;
const CHECKS_PER_CONNECTION = 10;

class EtcdWorkload {
  readonly #world: World;
  readonly #checker: EtcdChecker;
  readonly #watchers: Watcher[] = [];

  constructor(world: World, hasGc: boolean) {
    this.#world = world;
    this.#checker = new EtcdChecker(world, hasGc);
  }

  client(context: ClientContext): Client {
    const make = [writerClient, leaseClient][Math.floor(context.index / CLIENTS_PER_ROLE)];
    if (make !== undefined) return make(context, this.#checker);
    const watcher = new Watcher(context, this.#checker);
    this.#watchers.push(watcher);
    return watcher.client;
  }

  /** All leases expire, and every watch reaches the last revision. */
  async finish(withinMs: number): Promise<void> {
    const world = this.#world;
    const deadlineUs = world.timeUs + withinMs * 1000;
    for (let round = 0; world.checks.violation === undefined; round++) {
      const newest = world.members.reduce((a, b) => (appliedBy(b) > appliedBy(a) ? b : a));
      const etcd = newest.state?.catalog.etcd;
      const revision = Math.max(etcd?.revision ?? 0, this.#checker.revision);
      const behind = this.#watchers.filter((watcher) => watcher.revision < revision);
      const leases = etcd?.leases.size ?? 0;
      if (behind.length === 0 && leases === 0)
        return passed(world, "watches", this.#checker.revision > 1 ? 1 : 0);
      if (world.timeUs > deadlineUs) {
        for (const { client } of behind)
          this.#checker.fail(client.name, `never reached revision ${revision}`);
        return violated(world, "etcd leases", `${leases} leases never expired`, {
          nodes: [newest.name],
        });
      }
      const attempt = round / CHECKS_PER_CONNECTION;
      const member = Number.isInteger(attempt)
        ? world.members[attempt % world.members.length]
        : undefined;
      for (const watcher of this.#watchers) {
        if (member !== undefined) watcher.connect(member, 0);
        watcher.requestProgress();
      }
      await runUntil(world, world.timeUs + CHECK_US);
    }
  }
}

const appliedBy = ({ state }: PlacementMachine): number => state?.applied.index ?? 0;

type Params = Counts<"collectors"> & { readonly etcd?: boolean };

const etcdOf = sharedState(
  ({ world, workload }: ClientContext<Params>) =>
    new EtcdWorkload(world, Boolean(workload.collectors)),
);

/** Writers, lease holders and watchers. */
export const ETCD: WorkloadDefinition<Params> = {
  count: ({ etcd }) => (etcd === true ? 3 * CLIENTS_PER_ROLE : 0),
  client: (context) => etcdOf(context).client(context),
  afterBalance: (context) => etcdOf(context).finish(context.livenessMs),
  features: { etcd: { enable: { etcd: true }, happened: "etcd revisions" } },
};
