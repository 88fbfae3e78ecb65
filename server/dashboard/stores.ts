/** The state and load of each store, as the leader knows them from heartbeats. */
import * as idMap from "../../engine/base/id-map.ts";
import type { BorderKind, StoreRow } from "../../engine/placement/admin/dashboard-types.ts";
import { storeStatuses } from "../../engine/placement/admin/queries.ts";
import type { CallContext } from "../../engine/placement/answer.ts";
import { viewOf } from "../../engine/placement/schedule/cluster/view.ts";
import { isSlow } from "../../engine/placement/schedule/filters/filters.ts";
import { isApiV2 } from "../../engine/placement/catalog/stores.ts";
import { SILENT_STORE } from "../../engine/base/problems.ts";
import { StoredBytes, UncompressedBytes } from "../../engine/base/sizes.ts";
import { plural } from "../../runtime/text.ts";

export const MIB: number = 2 ** 20;
const CLOCK_TOLERANCE_SECONDS = 5;
const MAX_CLOCK_WARNINGS = 8;

/** A store that is being removed stays `Offline` whether or not it sends heartbeats. */
export function isStoreLive(context: CallContext, id: number): boolean {
  const health = viewOf(context).stores.get(id)?.health;
  if (health !== "offline") return health === "up";
  const { leadership, now, config } = context;
  const contactMs = idMap.get(leadership.lastContact, id)?.atMs ?? leadership.sinceMs;
  return now.monotonicMs - contactMs < config.storeDisconnectedMs;
}

/** Other stores notice a dead store before the placement driver misses its heartbeats. */
export const SILENT = "does not answer other stores";

/** By id, without tombstones. */
export function storeRows(context: CallContext): StoreRow[] {
  const present = storeStatuses(context).filter(({ stateName }) => stateName !== "Tombstone");
  const silent = silentStores(context);
  return present.map(({ store, stateName, stats, lastHeartbeatMs, load, flow, ...status }) => ({
    id: store.id,
    address: store.address,
    state: stateName,
    warnings: Object.entries({
      "no heartbeat": stateName === "Offline" && !isStoreLive(context, store.id),
      // A new leader takes every store for `Up`, even one that has long been dead.
      "no heartbeat yet": stateName === "Up" && stats === undefined,
      [SILENT]: silent.has(`store ${store.id}`),
      // A store reports no available space once it has reached its reserve.
      "disk full": stats !== undefined && stats.capacity > 0 && stats.available === 0,
      "low space": status.isLowSpace,
      slow: isSlow(context, store.id),
      "damaged replicas": (stats?.damagedRegionsId.length ?? 0) > 0,
    }).flatMap(([warning, holds]) => (holds ? [warning] : [])),
    labels: store.labels,
    heartbeatAgeMs: lastHeartbeatMs && Math.round(context.now.wallMs - lastHeartbeatMs),
    leaders: status.isLoadKnown ? load.leaders : null,
    replicas: load.peers,
    sizeBytes: UncompressedBytes(load.bytes),
    unmeasured: load.unmeasured,
    capacityBytes: StoredBytes(stats?.capacity ?? 0),
    availableBytes: StoredBytes(stats?.available ?? 0),
    usedBytes: StoredBytes(stats?.usedSize ?? 0),
    reads: Math.round(flow?.read.queries ?? 0),
    readBytes: Math.round(flow?.read.bytes ?? 0),
    writes: Math.round(flow?.write.queries ?? 0),
    writeBytes: Math.round(flow?.write.bytes ?? 0),
    ...admissionOf(context, store.id),
  }));
}

export function borderKind({ catalog, leadership }: CallContext): BorderKind {
  if (isApiV2(catalog.stores)) return "transactional";
  const kinds = idMap.values(leadership.lastContact).flatMap(({ load }) => load?.keyKinds ?? []);
  if (kinds.length === 0) return "both";
  if (!kinds.some(({ raw }) => raw)) return "transactional";
  return kinds.some(({ transactional }) => transactional) ? "both" : "raw";
}

function admissionOf(
  context: CallContext,
  id: number,
): Pick<StoreRow, "waitMs" | "refusedPerSecond"> {
  const report = idMap.get(context.leadership.lastContact, id)?.load?.admission;
  if (report === undefined || !isStoreLive(context, id)) return {};
  return { waitMs: report.waitMs, refusedPerSecond: report.refused / Math.max(1, report.seconds) };
}

/**
 * Names the live stores whose last heartbeat showed another time than PD's clock.
 */
export function clockWarnings(context: CallContext): readonly string[] {
  const { lastContact, oracle } = context.leadership;
  const warnings = context.catalog.stores.flatMap(({ id }) => {
    const contact = idMap.get(lastContact, id);
    const seconds = contact?.stats.interval?.endTimestamp ?? 0;
    if (contact === undefined || seconds === 0 || !isStoreLive(context, id)) return [];
    const { wallMs, monotonicMs } = oracle.estimate.followed;
    const off = seconds - Math.floor((wallMs - (monotonicMs - contact.atMs)) / 1000);
    if (Math.abs(off) <= CLOCK_TOLERANCE_SECONDS) return [];
    const difference = `${Math.abs(off)} s ${off > 0 ? "ahead of" : "behind"}`;
    return [`the clock of store ${id} is ${difference} PD's, by its last heartbeat`];
  });
  const more = warnings.splice(MAX_CLOCK_WARNINGS).length;
  return more === 0 ? warnings : [...warnings, `${plural(more, "more store")} with a wrong clock`];
}

/** The problems in the last heartbeats of the live stores. */
export const storeReports = (
  context: CallContext,
): { readonly id: number; readonly line: string }[] =>
  context.catalog.stores
    .filter(({ id }) => isStoreLive(context, id))
    .flatMap(({ id }) =>
      (idMap.get(context.leadership.lastContact, id)?.problems ?? []).map((line) => ({ id, line })),
    );

/** The subjects, such as `store 3`, of the reports that a store does not answer. */
const silentStores = (context: CallContext): ReadonlySet<string | undefined> =>
  new Set(
    storeReports(context)
      .filter(({ line }) => line.startsWith(SILENT_STORE))
      .map(({ line }) => line.split(": ")[1]),
  );
