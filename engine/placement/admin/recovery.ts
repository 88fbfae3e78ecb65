/** Checks an administrator's recovery commands, and proposes them. */
import * as idMap from "../../base/id-map.ts";
import type { Ticket } from "../../base/ids.ts";
import type { Now } from "../../base/time.ts";
import { composeTimestamp } from "../../base/timestamp.ts";
import { StoreState } from "../../protocol/gen/metapb.ts";
import { RebuiltCatalog, RecoveryRun } from "../../protocol/gen/recoverypb.ts";
import type { CallContext } from "../answer.ts";
import { maxReplicas } from "../calls/cluster.ts";
import type { Catalog } from "../catalog/catalog.ts";
import { MAX_REMOVED_STORES } from "../limits.ts";
import { checkLevel, storeById } from "../catalog/stores.ts";
import { parseVersion } from "../catalog/version.ts";
import type { Leadership } from "../leadership.ts";
import { type Turn, withContext } from "../turn.ts";
import { ALREADY_RUNNING, NOT_RUNNING } from "../catalog/recovery.ts";
import {
  type RecoveryCommand,
  type RecoveryOrder,
  endRun,
  wholeMs,
  isRecovering,
  isSurvivor,
  isUnregistered,
} from "../catalog/recovery-state.ts";
import { advanceTo } from "../oracle/oracle.ts";

const MAX_STORES = 4096;

export function onRecoveryOrder(turn: Turn, ticket: Ticket, order: RecoveryOrder): void {
  const command = withContext(turn, (context) => commandOf(context, order));
  if (typeof command === "string")
    turn.effects.push({ type: "admin_done", ticket, ok: false, message: command });
  else
    turn.proposals.push({
      command: { type: "recovery", command },
      purpose: { type: "admin", ticket },
    });
}

/** The leadership once the catalog is rebuilt: its ids and timestamps are below the new bounds. */
export function afterRebuild(leadership: Leadership, catalog: Catalog, now: Now): Leadership {
  const { ids, oracle, origin } = leadership;
  return {
    ...leadership,
    sinceMs: now.monotonicMs,
    origin: { ...origin, windowEnd: catalog.windowEnd, nextId: catalog.nextId, skippedIds: 0 },
    ids: { ...ids, next: 0, end: 0 },
    oracle: advanceTo(oracle, catalog.windowEnd),
  };
}

export const afterRaise = (leadership: Leadership, windowEnd: number): Leadership => ({
  ...leadership,
  ids: { ...leadership.ids, next: 0, end: 0 },
  oracle: advanceTo(leadership.oracle, windowEnd),
});

function commandOf(context: CallContext, order: RecoveryOrder): RecoveryCommand | string {
  const { catalog, now } = context;
  const { run } = catalog.recovery;
  if (order.type === "abort_recovery")
    return run?.endedMs === 0 ? endRun(run, now, "aborted by the operator") : NOT_RUNNING;
  if (order.type === "rebuild_catalog") return rebuildCommand(context, order.encoded);
  const detected = catalog.stores.filter(isUnregistered).map(({ id }) => id);
  const forced = catalog.stores.filter(
    (store) => store.physicallyDestroyed && store.state === StoreState.Offline,
  );
  const failedStores = [...new Set([...(order.stores ?? detected), ...forced.map(({ id }) => id)])];
  const next = RecoveryRun.make({
    number: (run?.number ?? 0) + 1,
    failedStores: failedStores.slice(0, MAX_REMOVED_STORES),
    timeoutMs: order.timeoutMs,
    startedMs: wholeMs(now),
  });
  return removalProblem(context, failedStores) ?? { type: "set_run", run: next };
}

function removalProblem(
  { catalog, leadership, config, now }: CallContext,
  failed: readonly number[],
): string | undefined {
  if (!catalog.bootstrapped) return "cluster is not bootstrapped";
  if (isRecovering(catalog)) return ALREADY_RUNNING;
  for (const id of failed) {
    const store = storeById(catalog.stores, id);
    if (store === undefined) return `store ${id} doesn't exist`;
    const heardMs = idMap.get(leadership.lastContact, id)?.atMs;
    const leftMs = (heardMs ?? leadership.sinceMs) + config.storeDisconnectedMs - now.monotonicMs;
    if (store.state === StoreState.Tombstone || leftMs <= 0) continue;
    const cause =
      heardMs === undefined
        ? "the PD leader is new"
        : `its last heartbeat was ${Math.round((now.monotonicMs - heardMs) / 1000)} s ago`;
    return `store ${id} may be alive: ${cause}. If it is stopped, retry in ${Math.ceil(leftMs / 1000)} s`;
  }
  const hasSurvivor = catalog.stores.some(
    (store) => isSurvivor(store) && !failed.includes(store.id),
  );
  return hasSurvivor ? undefined : "no store would remain: start a new store first";
}

function rebuildCommand(context: CallContext, encoded: Uint8Array): RecoveryCommand | string {
  const { catalog, now } = context;
  if (catalog.clusterId === undefined) return "the placement driver is still starting";
  const decoded = RebuiltCatalog.decode(encoded);
  if (!decoded.ok) return `invalid catalog: ${decoded.reason}`;
  const { value } = decoded;
  const problem = rebuiltProblem(value, catalog.level);
  if (problem !== undefined) return `invalid catalog: ${problem}`;
  // A replica count that was raised online must not fall back to the configured one.
  const rebuilt = {
    ...value,
    maxReplicas: value.maxReplicas > maxReplicas(context) ? value.maxReplicas : 0,
  };
  return { type: "rebuild", rebuilt, nowSeconds: Math.floor(wholeMs(now) / 1000) };
}

function rebuiltProblem(rebuilt: RebuiltCatalog, level: number): string | undefined {
  const { clusterId, nextId, windowEnd, txnSafePoint, gcSafePoint, stores, regions } = rebuilt;
  if (clusterId === 0n || clusterId >= 2n ** 53n) return "the cluster id is out of range";
  if (nextId > 2 ** 52) return "the next id is above 2^52";
  if (windowEnd > 2 ** 45) return "the first timestamp is above 2^63";
  if (gcSafePoint > txnSafePoint || txnSafePoint > composeTimestamp(windowEnd, 0))
    return "a safe point is too high";
  if (stores.length === 0 || stores.length > MAX_STORES)
    return `it must have 1 to ${MAX_STORES} stores`;
  if ([...stores, ...regions].some(({ id }) => id === 0 || id >= nextId))
    return "an id is zero, or not below the next id";
  if (regions.some(({ regionEpoch, peers }) => regionEpoch === undefined || peers.length === 0))
    return "a region lacks its epoch or peers";
  if (stores.some(({ version }) => parseVersion(version) === undefined))
    return "a store has no valid version";
  return stores.map((store) => checkLevel(level, store)).find((found) => found !== undefined)
    ?.message;
}
