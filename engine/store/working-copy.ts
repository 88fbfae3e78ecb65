/** Builds the working copy of a step from the state, and the next state from it. */
import { assert } from "../base/assert.ts";
import type { StoreId } from "../base/ids.ts";
import type { Now } from "../base/time.ts";
import { Registry } from "../region/registry.ts";
import { Workspace } from "../storage/lsm/workspace.ts";
import { stackOf } from "../storage/state.ts";
import type { TableCache } from "../storage/table/cache.ts";
import { shaped } from "./gc/state.ts";
import { freeze, storeMemtable, stepDisk, TurnTree } from "./disk/io.ts";
import { isFreezeDue } from "./space/flush.ts";
import type { StoreState } from "./state.ts";
import type { StoreTurn } from "./turn.ts";
import type { StoreEffect } from "./types.ts";
import { startRead } from "./reads/pool.ts";
import { inheritSafeTs } from "./resolved-ts/safe-ts.ts";
import { noWork } from "./reads/state.ts";
import type { StepPorts } from "./reads/state.ts";
import { logRecordsWithMark } from "./pd/directory-marks.ts";
import { generateSnapshots } from "./replicas/snapshots.ts";
import { tableFile } from "../storage/table/file.ts";

/** Begins a step's working copy, its *turn*. `replaying` is set while the store is being opened. */
export function openTurn(
  state: StoreState,
  now: Now,
  tables: TableCache,
  replaying: boolean,
  ports?: StepPorts,
): StoreTurn {
  const { disk, flow, pd, timestamps, locks, scheduler } = state;
  const tree = new TurnTree();
  const turn: StoreTurn = {
    now,
    replaying,
    level: state.storage.log.level,
    store: (state.identity?.store ?? 0) as StoreId,
    regionConfig: state.config.region,
    safePoint: state.safePoint,
    keyspaceSafePoints: state.keyspaceSafePoints,
    seed: state.config.seed,
    wire: state.wire,
    effects: [],
    records: [],
    persisting: [],
    data: new Workspace(stackOf(state.storage), tables),
    tables,
    startRead: (replica, ticket, call) => startRead(turn, replica, ticket, call),
    inheritSafeTs: (successor, from) => inheritSafeTs(turn, successor, from),
    tree,
    replicas: new Registry(state.replicas),
    events: [],
    readyWrites: [],
    applyResults: [],
    problems: state.problems,
    rejections: state.rejections,
    wantsFreeze: false,
    damage: [],
    before: state,
    storeConfig: state.config,
    identity: state.identity,
    storage: state.storage,
    disk: copyDisk(disk),
    evictions: { tables: [] },
    flow: {
      queue: flow.queue,
      queuedBytes: flow.queuedBytes,
      bucket: flow.bucket,
      raftBytes: flow.raftBytes,
      fullStores: flow.fullStores,
      reportedFullAt: flow.reportedFullAt,
    },
    storageBefore: state.storage,
    throttling: undefined,
    pd: {
      registration: pd.registration,
      calls: pd.calls,
      heartbeatAt: pd.heartbeatAt,
      stoppingSince: pd.stoppingSince,
      startedSeconds: pd.startedSeconds,
      marks: pd.marks,
      times: pd.times,
      access: pd.access,
    },
    timestamps: {
      concurrency: timestamps.concurrency,
      synced: timestamps.synced,
      oracle: timestamps.oracle,
      rawClock: timestamps.rawClock,
      reads: timestamps.reads,
      waiters: timestamps.waiters,
    },
    resolver: state.resolver,
    locks: { latches: locks.latches, held: locks.held },
    lockEventCount: 0,
    scheduler: {
      running: scheduler.running,
      waitQueues: scheduler.waitQueues,
      destroying: scheduler.destroying,
      ingesting: scheduler.ingesting,
      deleted: scheduler.deleted,
      deleting: scheduler.deleting,
      rawDeletions: scheduler.rawDeletions,
      fences: scheduler.fences,
    },
    deadlock: state.deadlock,
    space: state.space,
    gc: state.gc,
    sizes: state.sizes,
    load: state.load,
    bulk: state.bulk,
    leases: state.leases,
    promises: state.promises,
    delays: state.delays,
    readPool: state.readPool,
    emptyRanges: state.emptyRanges,
    deferredSwaps: state.deferredSwaps,
    defersSwaps: replaying,
    imports: state.imports,
    feeds: state.feeds,
    feedEventCount: 0,
    verifier: state.verifier,
    drain: state.drain,
    recovery: state.recovery,
    lastTicket: state.nextTicket,
    work: noWork(state.config, ports),
    stagedReads: undefined,
    staged: { writes: undefined, batches: undefined, waitsBegun: [], waitsEnded: [] },
  };
  tree.serve(turn);
  tables.reads.beginStep(state.waiters);
  return turn;
}

/** A literal keeps one hidden class; repeated spreads do not. */
const copyDisk = (disk: StoreState["disk"]): StoreTurn["disk"] => ({
  opened: disk.opened,
  failure: disk.failure,
  events: disk.events,
  unsynced: disk.unsynced,
  fileWrites: disk.fileWrites,
  loggedBytes: disk.loggedBytes,
  freeBytes: disk.freeBytes,
  retryAt: disk.retryAt,
  warnedAt: disk.warnedAt,
  idle: disk.idle,
  rereadAt: disk.rereadAt,
  toReread: disk.toReread,
  rereadMs: disk.rereadMs,
  rereadSince: disk.rereadSince,
});

/** Writes the step's log records as one batch and returns the next state. */
export function closeTurn(turn: StoreTurn): {
  readonly state: StoreState;
  readonly effects: readonly StoreEffect[];
} {
  assert(turn.applyResults.length === 0, "every apply result has been handled");
  assert(turn.readyWrites.length === 0, "every ready write has been evaluated");
  assert(turn.stagedReads === undefined, "every staged read has been submitted");
  assert(
    (turn.staged.writes ?? turn.staged.batches) === undefined,
    "every write has been proposed",
  );
  logRecordsWithMark(turn);
  storeMemtable(turn);
  if (isFreezeDue(turn)) {
    freeze(turn);
    generateSnapshots(turn);
  }
  stepDisk(turn, { type: "turn_ended" });
  const waiters = turn.tables.reads.endStep(turn.effects);
  for (const number of turn.evictions.tables) {
    turn.tables.forget(number);
    turn.tables.reads.failing.delete(tableFile(number));
  }
  const { config, wire } = turn.before;
  const state: StoreState = {
    config,
    wire,
    identity: turn.identity,
    storage: turn.storage,
    replicas: turn.replicas.done(),
    disk: turn.disk,
    flow: turn.flow,
    pd: turn.pd,
    timestamps: turn.timestamps,
    resolver: turn.resolver,
    locks: turn.locks,
    scheduler: turn.scheduler,
    deadlock: turn.deadlock,
    safePoint: turn.safePoint,
    keyspaceSafePoints: turn.keyspaceSafePoints,
    space: turn.space,
    gc: turn.gc === turn.before.gc ? turn.gc : shaped(turn.gc),
    sizes: turn.sizes,
    load: turn.load,
    bulk: turn.bulk,
    leases: turn.leases,
    promises: turn.promises,
    delays: turn.delays,
    waiters,
    readPool: turn.readPool,
    emptyRanges: turn.emptyRanges,
    deferredSwaps: turn.deferredSwaps,
    imports: turn.imports,
    feeds: turn.feeds,
    verifier: turn.verifier,
    drain: turn.drain,
    recovery: turn.recovery,
    problems: turn.problems,
    rejections: turn.rejections,
    nextTicket: turn.lastTicket,
  };
  return { state, effects: turn.effects };
}
