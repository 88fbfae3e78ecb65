/** Creates the clients that a scenario's workload names. */
import type { Key } from "../engine/base/bytes.ts";
import type { Client, World } from "./kernel/world.ts";
import type { Scenario } from "./scenario.ts";
import type { Inserts } from "./workloads/inserts.ts";
import type { Registers } from "./workloads/registers.ts";
import { chance, type Random } from "./random.ts";
import { type Bank, bankBorder, bankClient } from "./workloads/bank.ts";
import { lockResolverClient } from "./workloads/lock-resolver.ts";
import { collectorClient } from "./workloads/collector.ts";
import { resurrectionClient } from "./workloads/resurrection.ts";
import { insertClient } from "./workloads/inserts.ts";
import { recordedClient } from "./workloads/isolation/client.ts";
import { type WorkloadState, workloadStateBorder } from "./workloads/isolation/state.ts";
import { membershipClient } from "./workloads/membership.ts";
import { registerClient } from "./workloads/registers.ts";
import { flashbackClient } from "./workloads/flashback.ts";
import { rawSplitKey, splitClient } from "./workloads/splitter.ts";
import { strayClient } from "./workloads/future-reads.ts";
import { timestampClient } from "./workloads/timestamps.ts";
import { transactionalSplitter } from "./workloads/transactional-splitter.ts";
import { churnClient } from "./workloads/churn.ts";
import { queueClient } from "./workloads/queue.ts";
import { ETCD_CLIENTS } from "./workloads/etcd/workload.ts";
import { tableBorder, tableClient } from "./workloads/table/client.ts";
import { ingestionClient } from "./workloads/ingestion.ts";
import { brClient } from "./workloads/br/client.ts";
import { backupClient } from "./workloads/backup/client.ts";
import { keyspaceBackupClient } from "./workloads/backup/keyspace-client.ts";
import { logBackupClient } from "./workloads/backup/log-client.ts";
import { replaceClient } from "./workloads/backup/replace-client.ts";
import { sharedLockClient } from "./workloads/shared-locks.ts";
import { seededDraws } from "./decisions/decisions.ts";
import { pluginClient } from "./workloads/plugin-calls.ts";
import { typedTableBorder, typedTableClient } from "./workloads/typed-table/client.ts";
import { TypedTable } from "./workloads/typed-table/schema.ts";
import { presplitClient } from "./workloads/presplit.ts";
import { KEYSPACES } from "./workloads/keyspaces/workload.ts";
import { barrierClient } from "./workloads/gc-barriers.ts";
import { rangeDeleteClient } from "./workloads/range-deletes.ts";
import { rareReadClient } from "./workloads/rare-reads.ts";
import { limitsClient } from "./workloads/limits.ts";
import { addUsers, USERS } from "./workloads/permissions.ts";
import { clientState } from "./cluster/client-state.ts";
import { applicationClient } from "./workloads/application/client.ts";

const MIN_IMPORT_THINK_US = 150_000;
const DENSE_SILENCE_MS = 200;

/** All clients of the workload, and the auditor. */
export function clientCount({ workload }: Scenario): number {
  const single = (hasSplitter(workload) ? 1 : 0) + (workload.replicaCounts.length > 0 ? 1 : 0);
  return (
    workload.registers +
    workload.inserts +
    workload.timestamps +
    workload.bank +
    workload.recorded +
    (workload.serializable ?? 0) +
    (workload.regions === undefined ? 0 : 1) +
    workload.collectors +
    workload.lockResolvers +
    workload.deleters +
    (workload.protocol === undefined ? 0 : 1) +
    (workload.etcd === true ? ETCD_CLIENTS : 0) +
    (workload.watchers === undefined ? 0 : workload.watchers + 1) +
    (workload.queue === true ? 1 : 0) +
    (workload.limits === true ? 1 : 0) +
    (workload.churn === undefined ? 0 : 1) +
    (workload.importers ?? 0) +
    (workload.keyspaces === true ? KEYSPACES.length : 0) +
    (workload.backups ?? 0) +
    (workload.logBackups ?? 0) +
    (workload.replacers ?? 0) +
    (workload.brUsers ?? 0) +
    (workload.sharedLockers ?? 0) +
    (workload.pluginUsers ?? 0) +
    (workload.rangeDeleters ?? 0) +
    (workload.barrierHolders ?? 0) +
    (workload.rareReaders ?? 0) +
    (workload.users === true ? USERS.length : 0) +
    (workload.applications?.length ?? 0) +
    workload.futureReaders +
    (workload.tableUsers === undefined ? 0 : workload.tableUsers + 1) +
    workload.flashbackUsers +
    single +
    1
  );
}

export function addClients(
  world: World,
  scenario: Scenario,
  inserts: Inserts,
  bank: Bank | undefined,
  workloadState: WorkloadState | undefined,
): void {
  const { workload, safetyMs } = scenario;
  const { knobs } = world;
  const clients = world.clients;
  const add = (make: (node: number, name: string) => Client): void => {
    clients.push(make(world.servers.length + clients.length, `client${clients.length + 1}`));
  };
  if (workload.isDense === true) clientState(world).silenceMs = DENSE_SILENCE_MS;
  const thinkUs = workload.thinkMs * 1000;
  const registers: Registers = {
    slots: knobs.slots,
    mix: workload.mix,
    replicaReads: workload.replicaReads,
    valueBytes: knobs.valueBytes,
    thinkUs,
    used: Array.from({ length: knobs.slots }, () => 0),
  };
  for (let i = 0; i < workload.registers; i++) {
    add((node, name) => registerClient(world, node, name, registers));
  }
  for (let i = 0; i < workload.inserts; i++) {
    add((node, name) => insertClient(world, node, name, inserts));
  }
  for (let i = 0; i < workload.timestamps; i++) {
    add((node, name) => timestampClient(world, node, name, thinkUs));
  }
  if (bank !== undefined) {
    for (let i = 0; i < workload.bank; i++) {
      add((node, name) => bankClient(world, node, name, bank, thinkUs));
    }
  } else if (workloadState !== undefined) {
    const { directCalls } = workload;
    for (let i = 0; i < workload.recorded; i++) {
      add((node, name) => recordedClient(node, name, workloadState, thinkUs, directCalls));
    }
    for (let i = 0; i < (workload.serializable ?? 0); i++) {
      add((node, name) =>
        recordedClient(node, name, workloadState, thinkUs, directCalls, [[1, "table"]]),
      );
    }
    const { regions } = workload;
    if (regions !== undefined)
      add((node, name) => presplitClient(node, name, workloadState, regions));
  }
  const border = borderOf(bank, workloadState);
  if (border !== undefined && workload.splits > 0) {
    clientState(world).splitKeys = { draw: border, isRaw: false };
    add((node, name) => transactionalSplitter(world, node, name, workload.splits, border));
  } else if (hasSplitter(workload)) {
    const options = { slots: knobs.slots, most: workload.splits, thinkUs: 1_500_000 };
    clientState(world).splitKeys = {
      draw: (random) => rawSplitKey(random, knobs.slots),
      isRaw: true,
    };
    add((node, name) => splitClient(world, node, name, options));
  }
  for (let i = 0; i < workload.collectors; i++) {
    add((node, name) => collectorClient(world, node, name, workload.lifeTimesMs));
  }
  for (let i = 0; i < workload.lockResolvers; i++) {
    add((node, name) => lockResolverClient(world, node, name));
  }
  for (let i = 0; i < workload.deleters; i++) {
    add((node, name) => resurrectionClient(world, node, name, thinkUs));
  }
  if (workload.queue === true) add((node, name) => queueClient(world, node, name));
  if (workload.limits === true) add((node, name) => limitsClient(world, node, name));
  if (workload.tableUsers !== undefined) addTableClients(world, workload, add);
  for (let i = 0; i < (workload.pluginUsers ?? 0); i++) {
    add((node, name) => pluginClient(world, node, name, thinkUs));
  }
  for (let i = 0; i < (workload.importers ?? 0); i++) {
    add((node, name) =>
      ingestionClient(
        world,
        node,
        name,
        Math.max(thinkUs, MIN_IMPORT_THINK_US),
        workload.collectors > 0,
      ),
    );
  }
  for (let i = 0; i < (workload.sharedLockers ?? 0); i++) {
    add((node, name) => sharedLockClient(world, node, name, thinkUs));
  }
  for (let i = 0; i < (workload.backups ?? 0); i++) {
    add((node, name) =>
      workload.keyspaces === true
        ? keyspaceBackupClient(world, node, name, "backup: full")
        : backupClient(world, node, name, scenario),
    );
  }
  for (let i = 0; i < (workload.logBackups ?? 0); i++) {
    add((node, name) =>
      workload.keyspaces === true
        ? keyspaceBackupClient(world, node, name, "log backup: point")
        : logBackupClient(world, node, name, scenario),
    );
  }
  for (const [count = 0, make] of [
    [workload.rangeDeleters, rangeDeleteClient],
    [workload.barrierHolders, barrierClient],
    [workload.rareReaders, rareReadClient],
    [workload.replacers, replaceClient],
  ] as const) {
    for (let i = 0; i < count; i++) add((node, name) => make(world, node, name));
  }
  if (workload.users === true) addUsers(world, add);
  for (let i = 0; i < (workload.brUsers ?? 0); i++) {
    add((node, name) => brClient(world, node, name, workload));
  }
  const { churn } = workload;
  if (churn !== undefined) {
    add((node, name) => churnClient(world, node, name, churn, (safetyMs / 2) * 1000));
  }
  for (let i = 0; i < workload.flashbackUsers; i++) {
    add((node, name) => flashbackClient(world, node, name, thinkUs, workload.collectors > 0));
  }
  if (border !== undefined) {
    for (let i = 0; i < workload.futureReaders; i++) {
      add((node, name) => strayClient(world, node, name, border));
    }
  }
  for (const kind of workload.applications ?? []) {
    add((node, name) => applicationClient(world, node, name, kind));
  }
  if (workload.replicaCounts.length > 0) {
    const counts = workload.replicaCounts.filter((count) => count <= (knobs.hosts || knobs.stores));
    const options = { counts, thinkUs: 3_000_000 };
    add((node, name) => membershipClient(world, node, name, options));
  }
}

/** Rounds that check the timing of replies, or may be in a keyspace, make their own splits. */
const hasSplitter = ({ splits, protocol }: Scenario["workload"]): boolean =>
  splits > 0 && protocol !== "scheduler" && protocol !== "features";

/** Keys of the transactional workload, as a splitter wants them; undefined where there is none. */
function borderOf(
  bank: Bank | undefined,
  workloadState: WorkloadState | undefined,
): ((random: Random) => Key) | undefined {
  if (bank !== undefined) return (random) => bankBorder(bank, random);
  return workloadState === undefined
    ? undefined
    : (random) => workloadStateBorder(workloadState, random);
}

/** Every second client uses the typed table. One more splits the regions of both tables. */
function addTableClients(
  world: World,
  { tableUsers = 0, thinkMs, splits }: Scenario["workload"],
  add: (make: (node: number, name: string) => Client) => void,
): void {
  const table = new TypedTable(seededDraws(world.decisions, "typed table"));
  for (let i = 0; i < tableUsers; i++) {
    if (i % 2 === 0) add((node, name) => tableClient(world, node, name, thinkMs * 1000));
    else add((node, name) => typedTableClient(world, node, name, table, thinkMs * 1000));
  }
  const border = (random: Random): Key =>
    chance(random, 500_000) ? tableBorder(random) : typedTableBorder(table, random);
  add((node, name) => transactionalSplitter(world, node, name, splits, border));
}
