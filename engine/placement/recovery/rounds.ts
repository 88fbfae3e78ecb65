/** Runs unsafe recovery on the leader: collects the stores' reports and hands out their plans. */
import { Peer, Region, StoreState } from "../../protocol/gen/metapb.ts";
import type { StoreHeartbeatResponse } from "../../protocol/gen/pdpb.ts";
import {
  type AffectedRange,
  RecoveryPlan,
  type RecoveryReport,
  type RecoveryRun,
} from "../../protocol/gen/recoverypb.ts";
import type { CallContext } from "../answer.ts";
import type { Catalog } from "../catalog/catalog.ts";
import { type Registry, scan, versionOf } from "../catalog/registry.ts";
import { isRemoved } from "../catalog/removed-stores.ts";
import { storeById } from "../catalog/stores.ts";
import { takeIds } from "../leadership.ts";
import { type Turn, amend } from "../turn.ts";
import { type RecoveryStep, type ReportedReplica, noObservations, planStep } from "./planner.ts";
import {
  type RecoveryCommand,
  type RecoveryRound,
  endRun,
  isRecovering,
  isSurvivor,
  isUnregistered,
} from "../catalog/recovery-state.ts";

/** Clients may have cached versions of a range that only the failed stores knew. */
const VERSION_MARGIN = 10_000;
const MAX_REGIONS_PER_PLAN = 65_536;

export function tickUnsafeRecovery(turn: Turn): void {
  const {
    draft: { catalog, leadership },
    now,
  } = turn;
  const { run } = catalog.recovery;
  if (leadership?.ready !== true || run === undefined) return;
  if ([...leadership.waiters, ...turn.proposals].some(({ purpose }) => purpose.type === "recovery"))
    return;
  if (run.endedMs !== 0) return leadership.recovery && amend(turn, { recovery: undefined });
  const round = leadership.recovery;
  if (round?.run !== run.number)
    return startRound(turn, run, now.monotonicMs + run.timeoutMs, [], undefined);
  if (now.monotonicMs >= round.deadlineMs)
    return finish(turn, run, `exceeds timeout: ${describeProgress(round)}`);
  const survivors = survivorsOf(catalog);
  // The proposal was dropped, or a store has joined or left.
  if (!round.isRecorded || survivors.join() !== [...round.plans.keys()].join())
    return startRound(turn, run, round.deadlineMs, [], undefined);
  if (survivors.length === 0) return finish(turn, run, "no store is left");
  if (awaitedStores(round).length > 0) return;
  const replicas = survivors.flatMap((store) =>
    round.reports.get(store)!.replicas.map((replica) => ({ ...replica, store })),
  );
  const electionMs = Math.max(...Array.from(round.reports.values(), (report) => report.electionMs));
  const step = planStep(
    replicas,
    round.observations,
    now.monotonicMs - round.startedMs,
    electionMs,
  );
  if (step.isFinished) finish(turn, run, "");
  else startRound(turn, run, round.deadlineMs, replicas, step);
}

/** The response to a store heartbeat that concerns recovery alone; undefined for a regular one. */
export function recoveryResponse(
  context: CallContext,
  id: number,
  page: RecoveryReport | undefined,
): Partial<StoreHeartbeatResponse> | undefined {
  const { catalog } = context;
  if (mustStop(catalog, id)) return { removedAsFailed: true };
  const store = storeById(catalog.stores, id);
  if (store === undefined || isUnregistered(store))
    return catalog.recovery.groupId === undefined ? undefined : { mustRegister: true };
  return page && { recovery: onRecoveryReport(context, store.id, page) };
}

/** True for a store that was given up, or whose tombstone was removed. */
export function mustStop(catalog: Catalog, id: number): boolean {
  const store = storeById(catalog.stores, id);
  if (store === undefined) return isRemoved(catalog, id);
  const isLost = store.state === StoreState.Tombstone && store.physicallyDestroyed;
  return isLost && catalog.recovery.run !== undefined;
}

/**
 * Whether unsafe recovery seems to have given the range to a new region. This also shows in a
 * catalog that was restored or rebuilt, and so has forgotten the failed stores.
 */
export const isReplaced = (registry: Registry, region: Region): boolean =>
  scan(registry, region.startKey, region.endKey, 1).some(
    (info) => versionOf(info.region) - versionOf(region) >= VERSION_MARGIN / 2,
  );

/** Takes a page of a store's report. Returns its plan, or undefined if no recovery is running. */
function onRecoveryReport(
  context: CallContext,
  store: number,
  page: RecoveryReport,
): RecoveryPlan | undefined {
  const { catalog, leadership } = context;
  if (!isRecovering(catalog)) return undefined;
  const round = leadership.recovery;
  const plan = round?.plans.get(store);
  if (
    plan === undefined ||
    round?.isRecorded !== true ||
    round.run !== catalog.recovery.run?.number
  )
    return RecoveryPlan.make();
  if (page.round !== round.id) return plan;
  const known = round.reports.get(store);
  let replicas = known?.process === page.process ? known.replicas : [];
  if (page.offset === replicas.length) {
    replicas = replicas.concat(page.replicas);
    const reports = new Map(round.reports).set(store, { ...page, replicas });
    context.leadership = { ...leadership, recovery: { ...round, reports } };
  }
  return RecoveryPlan.make({ round: round.id, received: replicas.length });
}

export function describeProgress(round: RecoveryRound): string {
  const { gaps, waitedMs } = round.observations;
  const awaited = awaitedStores(round).join(", ") || "none";
  const found =
    gaps.length === 0
      ? ""
      : `; ranges without a leader: ${gaps.length}; regions that may still elect one: ${waitedMs.size}`;
  return `stores that have not reported: ${awaited}${found}`;
}

const awaitedStores = ({ plans, reports }: RecoveryRound): readonly number[] =>
  [...plans.keys()].filter((store) => reports.get(store)?.last !== true);

const survivorsOf = ({ stores }: Catalog): readonly number[] =>
  stores.filter(isSurvivor).map(({ id }) => id);

/** Does nothing while ids are being reserved: the next tick tries again. */
function startRound(
  turn: Turn,
  run: RecoveryRun,
  deadlineMs: number,
  replicas: readonly ReportedReplica[],
  step: RecoveryStep | undefined,
): void {
  const { draft, now } = turn;
  const { create = [], detach = [], destroy = [], observations = noObservations() } = step ?? {};
  const { leadership, first: id } = takeIds(draft.leadership!, 1 + 2 * create.length);
  draft.leadership = leadership;
  if (id === undefined) return;
  const survivors = survivorsOf(draft.catalog);
  const ranges = create.map(({ start, end, source }, i): AffectedRange => ({
    start,
    end,
    source: source?.region ?? 0,
    store: source?.store ?? survivors[i % survivors.length]!,
    region: id + 1 + 2 * i,
  }));
  const version = replicas.reduce((highest, replica) => Math.max(highest, replica.version), 0);
  const planFor = (store: number): RecoveryPlan =>
    RecoveryPlan.make({
      round: id,
      survivors,
      detach: regionsOnStore(detach, store),
      create: ranges
        .filter((range) => range.store === store)
        .map((range) => regionFor(range, leadership.registry, version)),
      destroy: regionsOnStore(destroy, store),
    });
  const plans = new Map(survivors.map((store) => [store, planFor(store)]));
  const isRecorded = ranges.length === 0;
  amend(turn, {
    recovery: {
      run: run.number,
      id,
      startedMs: now.monotonicMs,
      deadlineMs,
      observations,
      plans,
      reports: new Map(),
      isRecorded,
    },
  });
  if (!isRecorded) submit(turn, { type: "add_affected", ranges });
}

const regionsOnStore = (replicas: readonly ReportedReplica[], store: number): readonly number[] =>
  replicas
    .filter((replica) => replica.store === store)
    .slice(0, MAX_REGIONS_PER_PLAN)
    .map(({ region }) => region);

function regionFor(
  { start, end, store, region }: AffectedRange,
  registry: Registry,
  reported: number,
): Region {
  const known = scan(registry, start, end, 0).reduce(
    (highest, info) => Math.max(highest, versionOf(info.region)),
    reported,
  );
  return Region.make({
    id: region,
    startKey: start,
    endKey: end,
    regionEpoch: { confVer: 1, version: known + VERSION_MARGIN },
    peers: [Peer.make({ id: region + 1, storeId: store })],
  });
}

function finish(turn: Turn, run: RecoveryRun, failure: string): void {
  submit(turn, endRun(run, turn.now, failure));
  const fields = {
    result: failure || "finished",
    affected_ranges: turn.draft.catalog.recovery.affected.length,
  };
  turn.effects.push({ type: "log", level: "warn", message: "unsafe recovery ends", fields });
}

function submit(turn: Turn, command: RecoveryCommand): void {
  turn.proposals.push({ command: { type: "recovery", command }, purpose: { type: "recovery" } });
}
