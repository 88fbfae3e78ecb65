/** Builds the working copy of a step from the state, and the next state from it. */
import { assert } from "../base/assert.ts";
import type { StoreId } from "../base/ids.ts";
import type { Now } from "../base/time.ts";
import { ordered } from "../region/snapshot/extraction.ts";
import { Registry } from "../region/registry.ts";
import { regionId } from "../region/replica.ts";
import { Workspace } from "../storage/lsm/workspace.ts";
import { stackOf } from "../storage/state.ts";
import type { TableCache } from "../storage/table/cache.ts";
import { shaped } from "./gc/state.ts";
import { freeze, handBack, stepDisk, TurnTree } from "./disk.ts";
import { isFreezeDue } from "./flush.ts";
import type { StoreState } from "./state.ts";
import { type StoreTurn, takeTicket } from "./turn.ts";
import type { StoreEffect } from "./types.ts";
import { startRead } from "./reads/pool.ts";
import { inheritSafeTs } from "./scheduler/safe-ts.ts";
import { noWork } from "./reads/state.ts";
import type { EvalPorts } from "../coprocessor/expression/ports.ts";
import { logRecordsWithMark } from "./directory-marks.ts";

/** `replaying`: the store is being opened. */
export function openTurn(
  state: StoreState,
  now: Now,
  tables: TableCache,
  replaying: boolean,
  ports?: EvalPorts,
): StoreTurn {
  const { disk, flow, pd } = state;
  const tree = new TurnTree();
  const turn: StoreTurn = {
    now,
    replaying,
    level: state.storage.log.level,
    store: (state.identity?.store ?? 0) as StoreId,
    config: state.config.region,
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
    inheritSafeTs: (heir, from) => inheritSafeTs(turn, heir, from),
    tree,
    replicas: new Registry(state.replicas),
    changedRegions: undefined,
    started: [],
    readyWrites: [],
    applyResults: [],
    problems: state.problems,
    wantsFreeze: false,
    damage: [],
    before: state,
    identity: state.identity,
    storage: state.storage,
    disk: copyDisk(disk),
    flow: {
      queue: flow.queue,
      queuedBytes: flow.queuedBytes,
      bucket: flow.bucket,
      raftBytes: flow.raftBytes,
    },
    pd: {
      registration: pd.registration,
      calls: pd.calls,
      heartbeatAt: pd.heartbeatAt,
      drain: pd.drain,
      recovery: pd.recovery,
      marks: pd.marks,
    },
    transactions: state.transactions,
    space: state.space,
    gc: state.gc,
    sizes: state.sizes,
    load: state.load,
    hibernation: state.hibernation,
    readPool: state.readPool,
    imports: state.imports,
    lastTicket: state.nextTicket,
    staged: {
      work: noWork(state.config, ports),
      writes: undefined,
      reads: undefined,
      batches: undefined,
      waitsBegun: [],
      waitsEnded: [],
      lastSuperseding: undefined,
      removedTables: [],
      verdict: undefined,
    },
  };
  tree.serve(turn);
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
});

/** Writes the step's log records as one batch and returns the next state. */
export function closeTurn(turn: StoreTurn): {
  readonly state: StoreState;
  readonly effects: readonly StoreEffect[];
} {
  assert(turn.applyResults.length === 0, "whoever was decided about has been answered");
  logRecordsWithMark(turn);
  handBack(turn);
  if (isFreezeDue(turn)) {
    freeze(turn);
    orderExtractions(turn);
  }
  stepDisk(turn, { type: "turn_ended" });
  for (const number of turn.staged.removedTables) turn.tables.forget(number);
  const { config, wire, startedSeconds } = turn.before;
  const state: StoreState = {
    config,
    wire,
    identity: turn.identity,
    storage: turn.storage,
    replicas: turn.replicas.done(),
    disk: turn.disk,
    flow: turn.flow,
    pd: turn.pd,
    transactions: turn.transactions,
    safePoint: turn.safePoint,
    keyspaceSafePoints: turn.keyspaceSafePoints,
    space: turn.space,
    gc: turn.gc === turn.before.gc ? turn.gc : shaped(turn.gc),
    sizes: turn.sizes,
    load: turn.load,
    hibernation: turn.hibernation,
    readPool: turn.readPool,
    imports: turn.imports,
    problems: turn.problems,
    nextTicket: turn.lastTicket,
    startedSeconds,
  };
  return { state, effects: turn.effects };
}

/** Starts generating the requested snapshots, now that the applied state is frozen. */
function orderExtractions(turn: StoreTurn): void {
  for (const replica of turn.replicas.active()) {
    const { extraction, region } = replica;
    if (extraction === undefined || extraction.ticket !== undefined) continue;
    const ticket = takeTicket(turn);
    const { startKey: start, endKey: end } = region;
    const roomBytes = turn.disk.freeBytes - turn.before.config.throttle.reserveBytes;
    stepDisk(turn, { type: "extract", ticket, region: regionId(replica), start, end, roomBytes });
    turn.replicas.put(ordered(replica, ticket));
  }
}
