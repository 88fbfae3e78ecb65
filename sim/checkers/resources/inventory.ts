/** Lists what a server holds for work in progress. An item keeps its name as long as it exists. */
import * as idMap from "../../../engine/base/id-map.ts";
import * as tree from "../../../engine/base/tree.ts";
import { catalogFile } from "../../../engine/placement/snapshot-file.ts";
import type { PlacementState } from "../../../engine/placement/state.ts";
import type { RaftState } from "../../../engine/raft/state.ts";
import type { Replica } from "../../../engine/region/replica.ts";
import { manifestFile } from "../../../engine/storage/files.ts";
import { markerFile } from "../../../engine/storage/marker.ts";
import { allTables } from "../../../engine/storage/lsm/version.ts";
import type { StorageState } from "../../../engine/storage/state.ts";
import { tableFile } from "../../../engine/storage/table/file.ts";
import type { StoreState } from "../../../engine/store/state.ts";
import type { World, Machine, StoreMachine, PlacementMachine } from "../../kernel/world.ts";
import { tablesOf } from "../named-tables.ts";
import { safeTsIn } from "../published-resolved-ts.ts";
import { processRecord } from "../published-state.ts";
import { itemsOf, queueOf } from "../../../engine/base/queue.ts";
import { view as viewOf } from "../../../engine/store/query.ts";
import { leftOutOf } from "../../cluster/left-out.ts";

/** Slower periodic work is not waited for, which keeps runs short. */
const MAX_WAIT_MS = 500;

type Items = Generator<string, void>;

export function* inventoryOf(world: World, machine: Machine): Items {
  if (machine.state === undefined) return;
  if (machine.kind === "store") yield* storeItems(world, machine, machine.state);
  else yield* placementItems(machine, machine.state);
}

function* storeItems(world: World, machine: StoreMachine, state: StoreState): Items {
  const { scheduler, locks, timestamps, deadlock, resolver, readPool, imports, storage, disk } =
    state;
  for (const [ticket, { call }] of processRecord(world, machine).requests)
    yield `unanswered request ${ticket} (${call.method})`;
  for (const { ticket, call } of idMap.values(scheduler.running))
    yield `command ${ticket} (${call.method})`;
  for (const { ticket } of idMap.values(locks.latches.holders))
    yield `the latches of command ${ticket}`;
  for (const [, { lock }] of tree.entries(timestamps.concurrency.locks))
    yield `an async-commit lock of ${lock.startTs}`;
  for (const { ticket } of readPool.tasks) yield `suspended read ${ticket}`;
  for (const { stream } of imports.jobs) yield `import stream ${stream}`;
  if (state.feeds.count + state.feeds.scans + state.feeds.bytes > 0) yield "feed subscriptions";
  for (const { staged } of imports.incoming) yield `incoming tables ${staged.id}`;
  for (const { staged } of imports.resends) yield `resent tables ${staged.id}`;
  for (const { id } of storage.tree.staged) yield `staged tables ${id}`;
  for (const { ticket } of scheduler.ingesting) yield `the closed range of ingestion ${ticket}`;
  for (const { ticket } of scheduler.deleting) yield `the range of deletion ${ticket}`;
  for (const { ticket } of [...disk.unsynced, ...disk.fileWrites]) yield `disk write ${ticket}`;
  for (const { ticket, purpose } of idMap.values(state.pd.calls.byTicket))
    yield `PD call ${ticket} (${purpose.type})`;
  for (const { tables: pinned } of storage.tree.pinned) {
    const ingested = pinned.layers.flatMap((one) => (one.type === "ingested" ? one.tables : []));
    const all = [...ingested, ...Array.from(allTables(pinned.version), ({ table }) => table)];
    yield `a pin on tables ${all.map(({ number }) => number).join(", ")}`;
  }
  if (leftOutOf(world).size === 0) yield* unsettledRegions(world, machine, state);
  if (scheduler.rawDeletions.length > 0) yield "a raw range deletion in progress";
  if (scheduler.waitQueues.size > 0) yield "lock waiters";
  if (deadlock.detector.graph.size > 0) yield "edges in its wait-for graph";
  if (scheduler.destroying.size > 0) yield "an UnsafeDestroyRange in progress";
  const perRegion = {
    "max_ts sync": timestamps.synced,
    "resolved ts": resolver.resolved,
    "in-memory locks": locks.held.tables,
  };
  for (const [name, table] of Object.entries<idMap.IdMap<unknown>>(perRegion)) {
    for (const [id] of idMap.entries(table))
      if (!idMap.has(state.replicas.byId, id)) yield `the ${name} of a removed replica`;
  }
  // Uploads and generated snapshots are kept on purpose, until a timeout.
  const tables = [
    ...tablesOf(machine).map(({ number }) => number),
    ...imports.uploads.flatMap(({ file }) => file ?? []),
  ];
  const extractions = new Set(storage.tree.extractions.map(({ ticket }) => ticket));
  for (const replica of idMap.values(state.replicas.byId)) {
    for (const item of replicaItems(replica)) yield `${item} in region ${replica.region.id}`;
    const { ticket, made } = replica.generation ?? {};
    if (ticket === undefined || made === undefined) continue;
    extractions.delete(ticket);
    tables.push(...made.tables.map(({ number }) => number));
  }
  for (const ticket of extractions) yield `snapshot job ${ticket}`;
  yield* orphanFiles(machine, storage, tables.map(tableFile));
}

/**
 * In a healthy cluster, the safe ts of a region without locks advances and idle leaders hibernate.
 */
function* unsettledRegions({ stores }: World, machine: StoreMachine, state: StoreState): Items {
  const configs = stores.map((store) => store.state?.config ?? store.config);
  const resolves = configs.every(({ resolveMs }) => resolveMs > 0 && resolveMs <= MAX_WAIT_MS);
  const hibernates = configs.every(
    ({ hibernation }) => (hibernation?.idleMs ?? Infinity) <= MAX_WAIT_MS,
  );
  for (const replica of idMap.values(state.replicas.byId)) {
    const { id, startKey: lower, endKey: upper } = replica.region;
    if (
      hibernates &&
      replica.raft.role === "leader" &&
      idMap.has(state.replicas.activity.awake, id)
    )
      yield `region ${id} awake`;
    if (idMap.has(state.replicas.activity.replicating, id))
      yield `region ${id} replicating entry ${replica.raft.log.last}`;
    if (!resolves) continue;
    const locks = viewOf(state, machine.watched).cursor("lock", { lower, upper });
    locks.seek(lower);
    if (!locks.valid) yield `safe ts ${safeTsIn(state, replica)} in region ${id}`;
  }
}

function* replicaItems({ raft, pending, reads, outgoing, incoming }: Replica): Items {
  yield* raftItems(raft);
  for (const { index } of pending) yield `a proposal at entry ${index}`;
  for (const { ticket } of reads) yield `waiting read ${ticket}`;
  for (const { to, sending } of outgoing)
    yield `snapshot ${sending?.attempt ?? "request"} for peer ${to}`;
  if (incoming !== undefined) yield `incoming snapshot ${incoming.attempt}`;
}

function* raftItems({ writes, held, reads, restoring, transfer }: RaftState): Items {
  for (const { ticket } of [...writes, ...held]) yield `Raft write ${ticket}`;
  for (const { ticket } of [...reads.waiting, ...reads.forwarded])
    yield `read index request ${ticket}`;
  for (const { round } of reads.rounds) yield `read round ${round}`;
  if (restoring !== undefined) yield `the installation of snapshot ${restoring.index}`;
  if (transfer !== undefined) yield `a leader transfer begun at ${transfer.fencedMs}`;
}

function* placementItems(
  machine: PlacementMachine,
  { raft, leadership, watching, snapshots, storage }: PlacementState,
): Items {
  yield* raftItems(raft);
  for (const [ticket, { request }] of machine.serving)
    yield `unanswered request ${ticket} (${request.method})`;
  for (const { index } of leadership?.waiters ?? []) yield `a waiter for entry ${index}`;
  for (const { ticket } of itemsOf(leadership?.held ?? queueOf<never>()))
    yield `held request ${ticket}`;
  for (const [, { ticket }] of tree.entries(watching.streams)) {
    if (!machine.streams.has(ticket)) yield `closed watch stream ${ticket}`;
  }
  for (const { to, firstSentMs } of snapshots.outgoing)
    yield `a snapshot for peer ${to} sent at ${firstSentMs}`;
  yield* orphanFiles(
    machine,
    storage,
    snapshots.files.map(({ number }) => catalogFile(number)),
  );
}

function* orphanFiles({ disk }: Machine, storage: StorageState, used: readonly string[]): Items {
  const { segments, oldest, marker } = storage.log;
  const owned = new Set([
    ...used,
    ...segments.filter(({ number }) => number >= oldest).map(({ file }) => file),
    marker && markerFile(marker),
    manifestFile(storage.tree.manifest?.number ?? 0),
  ]);
  // A file that a fault has hidden from one start is deleted by the next.
  for (const file of disk.observer().list())
    if (!owned.has(file) && !disk.hidden.has(file)) yield `the orphan file ${file}`;
}
