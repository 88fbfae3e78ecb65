/** The etcd workload: its clients, and what must hold once the faults have ended. */
import { EtcdChecker } from "../../checkers/etcd.ts";
import { passed, violated } from "../../checkers/verdict.ts";
import type { Client, PlacementMachine } from "../../kernel/world.ts";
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

function client(context: ClientContext<Params>): Client {
  const { checker, watchers } = etcdOf(context);
  const make = [writerClient, leaseClient][Math.floor(context.index / CLIENTS_PER_ROLE)];
  if (make !== undefined) return make(context, checker);
  watchers.push(new Watcher(context, checker));
  return watchers.at(-1)!.client;
}

/** All leases expire, and every watch reaches the last revision. */
async function finish(context: ClientContext<Params>): Promise<void> {
  const [{ world, livenessMs }, { checker, watchers }] = [context, etcdOf(context)];
  const deadlineUs = world.timeUs + livenessMs * 1000;
  for (let round = 0; world.checks.violation === undefined; round++) {
    const newest = world.members.reduce((a, b) => (appliedBy(b) > appliedBy(a) ? b : a));
    const etcd = newest.state?.catalog.etcd;
    const revision = Math.max(etcd?.revision ?? 0, checker.revision);
    const behind = watchers.filter((watcher) => watcher.revision < revision);
    const leases = etcd?.leases.size ?? 0;
    if (behind.length === 0 && leases === 0)
      return passed(world, "watches", checker.revision > 1 ? 1 : 0);
    if (world.timeUs > deadlineUs) {
      for (const { client: lagging } of behind)
        checker.fail(lagging.name, `never reached revision ${revision}`);
      return violated(world, "etcd leases", `${leases} leases never expired`, {
        nodes: [newest.name],
      });
    }
    const attempt = round / CHECKS_PER_CONNECTION;
    const member = Number.isInteger(attempt)
      ? world.members[attempt % world.members.length]
      : undefined;
    for (const watcher of watchers) {
      if (member !== undefined) watcher.connect(member, 0);
      watcher.requestProgress();
    }
    await runUntil(world, world.timeUs + CHECK_US);
  }
}

const appliedBy = ({ state }: PlacementMachine): number => state?.applied.index ?? 0;

type Params = Counts<"collectors"> & { readonly etcd?: boolean };

const etcdOf = sharedState(({ world, workload }: ClientContext<Params>) => ({
  checker: new EtcdChecker(world, Boolean(workload.collectors)),
  watchers: [] as Watcher[],
}));

/** Writers, lease holders and watchers. */
export const ETCD: WorkloadDefinition<Params> = {
  count: ({ etcd }) => (etcd === true ? 3 * CLIENTS_PER_ROLE : 0),
  client,
  afterBalance: finish,
  features: { etcd: { enable: { etcd: true }, happened: "etcd revisions" } },
};
