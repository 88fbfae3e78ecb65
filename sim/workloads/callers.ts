/** Gives workloads a `Caller`, whose calls the specification (`specification/`) judges. */
import { keyFromBytes } from "../../engine/base/bytes.ts";
import { Ending } from "../../client/core/calls/signals.ts";
import { causeLog } from "../checkers/client/causes.ts";
import { isQuietSince } from "../checkers/client/ended-transactions.ts";
import { erasedPlacement } from "../checkers/cluster-identity.ts";
import { watchExpiredGarbage } from "../checkers/expired-garbage.ts";
import { countOutcome } from "../checkers/history.ts";
import { transactionSafePoint } from "../checkers/safe-points.ts";
import {
  atEnd,
  type CheckName,
  checkName,
  passed,
  skipped,
  violated,
} from "../checkers/verdict.ts";
import { archiveOf } from "../checkers/version-archive.ts";
import { EPOCH_MS } from "../clock/clock.ts";
import { failoverMs, hasTrueClocks, pausedMs } from "../cluster/fault-log.ts";
import { unavailableOf } from "../cluster/unavailable.ts";
import { perRun } from "../kernel/run-state.ts";
import { failSimulator, isFromChecker } from "../kernel/simulator-error.ts";
import type { World } from "../kernel/world.ts";
import { Caller, type Host, reasonOf } from "../specification/caller.ts";
import { History } from "../specification/history.ts";
import { judge } from "../specification/judge.ts";
import { judgeFailure } from "./backup/host.ts";
import type { BoundParams, ClientContext, Counts } from "./definition.ts";
import type { ObservedLibrary } from "./library.ts";

export const SPECIFIED: CheckName = checkName("specification");

const runHistory = perRun((world) => {
  const history = new History();
  history.foreignTimestamps = erasedPlacement(world).timestamps;
  const archive = archiveOf(world);
  watchExpiredGarbage(world);
  atEnd(world, () => {
    // The locks of a lost region are never resolved.
    if (unavailableOf(world).lost.length > 0) return skipped(world, SPECIFIED, "a region is lost");
    const roots = [...history.roots];
    const versions = [...archive.keys]
      .filter(([key]) => history.foreign.has(key) || roots.some((root) => key.startsWith(root)))
      .flatMap(([key, one]) => (key.endsWith("probe") ? [] : one.versions))
      .filter(({ type }) => type !== "lock")
      .map((version) => ({ ...version, value: version.value && keyFromBytes(version.value) }));
    const problem = judge(history, versions, hasTrueClocks(world));
    if (problem === undefined) return passed(world, SPECIFIED, history.entries.length);
    return violated(world, SPECIFIED, problem, { nodes: [] });
  });
  return history;
});

/** Call before the run begins. Every write below `root` must be made by a caller. */
export function historyBelow(world: World, root: string): History {
  runHistory(world).roots.add(root);
  return runHistory(world);
}

export function callerOf(
  { world, node, name, workload, faults, faultRules = [] }: ClientContext,
  { cluster, txn, requests }: ObservedLibrary,
  history: History,
): Caller {
  const { hasBounds = false, flashbackUsers } = workload as BoundParams & Counts<"flashbackUsers">;
  // A flashback closes whole regions, which may hold the keys of any caller.
  if (flashbackUsers !== undefined && flashbackUsers > 0) history.hasFlashback = true;
  const log = causeLog(world);
  const host: Host = {
    nowMs: () => EPOCH_MS + world.timeUs / 1000,
    sleep: (ms, signal) => cluster.ports.clock.sleep(ms, signal),
    controller() {
      const signal = new Ending();
      return { signal, abort: () => signal.abort() };
    },
    fail(problem, thrown) {
      if (thrown instanceof Error && isFromChecker(thrown)) failSimulator(world, thrown);
      else violated(world, SPECIFIED, `${name}: ${problem}`, { nodes: [name] });
    },
    delayMs: (sinceMs) => pausedMs(world, name, (sinceMs - EPOCH_MS) * 1000),
    boundMs: () => (hasBounds ? failoverMs(world) : undefined),
    safePoint: () => transactionSafePoint(world, undefined),
    causes: () => log.fromNow(node),
    replies: () => log.replies(node),
    waitedMs: (sinceMs, method) => requests.waitedMs((sinceMs - EPOCH_MS) * 1000, method),
    count: (what) => passed(world, checkName(`causes of ${what}`)),
    // The liveness phase may stop servers.
    isQuietSince: (sinceMs) =>
      hasBounds && world.phase === "safety" && isQuietSince(world, (sinceMs - EPOCH_MS) * 1000),
    get isUndisturbed() {
      return hasBounds && faults.length + faultRules.length === 0 && world.phase === "safety";
    },
  };
  return new Caller(name, txn, host, history);
}

/** Counts how an operation ends, and returns that. */
export async function counted(
  world: World,
  { name, host }: Caller,
  kind: string,
  operation: Promise<unknown>,
): Promise<"ok" | "refused" | "unknown"> {
  const outcome = await operation.then(
    () => "ok" as const,
    (error: unknown) => {
      const reason = reasonOf(error);
      if (reason === undefined) return judgeFailure(error, (problem) => host.fail(problem));
      return reason === "undetermined" ? "unknown" : "refused";
    },
  );
  countOutcome(world, name, kind, outcome);
  return outcome;
}
