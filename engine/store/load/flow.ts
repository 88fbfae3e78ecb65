/** Sums the flow by region at each tick, and reports it with the store heartbeat. */
import type { Cores, Processor } from "../types.ts";
import type { RegionId } from "../../base/ids.ts";
import * as idMap from "../../base/id-map.ts";
import { PeerStat, QueryStats, type StoreStats } from "../../protocol/gen/pdpb.ts";
import { DEFAULT_LOAD } from "../defaults.ts";
import { withSamples, workOfFlow } from "./samples.ts";
import { checkCores } from "./idle-cores.ts";
import { findHotspots } from "./hotspots.ts";
import { type EndedWindow, exceedsReadThreshold, reviewCandidates, splitsByLoad } from "./split.ts";
import type { Counters, FlowEvent, ProcessorUse } from "./state.ts";
import { slowScoreOf } from "./health.ts";
import type { LoadTurn } from "./turn.ts";

const MAX_OPEN_READS = 1024;
const MAX_REPORTED_REGIONS = 128;
/**
 * Saturation ends below this fraction of its threshold. Callers gather at the slowest store, so
 * equally loaded ones take turns at their limit.
 */
const HYSTERESIS = 0.8;
/** A load is light if it stays below this fraction of each threshold for splits for so long. */
const LIGHT_FRACTION = 0.4;
const LIGHT_MS = 60_000;

export const hasUnsummedFlow = ({ load }: Pick<LoadTurn, "load">): boolean =>
  load.events !== undefined;

export function sumFlow(turn: LoadTurn): void {
  const { events: newest, window, health } = turn.load;
  if (newest === undefined) return;
  const events: FlowEvent[] = [];
  for (let event: FlowEvent | undefined = newest; event !== undefined; event = event.previous)
    events.push(event);
  const openReads = new Map(window.openReads.size > MAX_OPEN_READS ? [] : window.openReads);
  const changed = new Map<number, Counters>();
  for (const event of events.reverse()) {
    const { type, ticket, requests, keys, bytes } = event;
    const region = type === "result" ? (openReads.get(ticket!) ?? 0) : event.region;
    let counters = changed.get(region);
    if (counters === undefined) {
      if (!Number.isSafeInteger(region) || turn.replicas.get(region as RegionId) === undefined)
        continue;
      counters = copyOf(region, idMap.get(window.regions, region));
      changed.set(region, counters);
    }
    if (type === "write") {
      counters.writes += requests;
      counters.writtenKeys += keys;
      counters.writtenBytes += bytes;
    } else {
      if (type === "result") openReads.delete(ticket!);
      else if (ticket !== undefined) openReads.set(ticket, region);
      counters.reads += requests;
      counters.readKeys += keys;
      counters.readBytes += bytes;
    }
  }
  const regions = idMap.edit(window.regions);
  for (const [region, counters] of changed) regions.set(region, counters);
  const candidates = withSamples(turn, events);
  turn.load = {
    events: undefined,
    window: { ...window, regions: regions.done(), openReads, candidates },
    health,
  };
}

const copyOf = (region: number, old: Readonly<Counters> | undefined): Counters => ({
  region,
  reads: old?.reads ?? 0,
  readKeys: old?.readKeys ?? 0,
  readBytes: old?.readBytes ?? 0,
  writes: old?.writes ?? 0,
  writtenKeys: old?.writtenKeys ?? 0,
  writtenBytes: old?.writtenBytes ?? 0,
});

/**
 * The load fields of a store heartbeat. Once a heartbeat interval has passed, they include the
 * flow, a new window begins, and regions that were read too much are split.
 */
export function takeLoadStats(turn: LoadTurn, { busyMs, cores }: Processor): Partial<StoreStats> {
  const { events, window, health } = turn.load;
  const slowScore = slowScoreOf(health);
  const nowMs = turn.now.monotonicMs;
  const intervalMs = Math.max(turn.storeConfig.storeHeartbeatMs, 1000);
  const elapsedMs = window.sinceMs === undefined ? intervalMs : nowMs - window.sinceMs;
  if (elapsedMs < intervalMs) return { slowScore, ...processorStats(window.processor) };
  const all = idMap.values(window.regions).sort((a, b) => workOfFlow(b) - workOfFlow(a));
  const busiest = all.slice(0, MAX_REPORTED_REGIONS);
  const work = all.reduce((sum, flow) => sum + workOfFlow(flow), 0);
  const measured = { flows: busiest, work, elapsedMs };
  const processor = busyMs === undefined ? undefined : processorUse(turn, busyMs, cores, measured);
  const ended = { ...measured, processor };
  const hotspots = findHotspots(turn, ended);
  const candidates = reviewCandidates(turn, ended);
  const needsCores = checkCores(turn, processor, hotspots.length > 0);
  turn.load = {
    events,
    window: {
      sinceMs: nowMs,
      regions: idMap.empty(),
      openReads: window.openReads,
      candidates,
      processor,
      hotspots,
      needsCores,
    },
    health,
  };
  const total = (field: keyof Counters): number =>
    all.reduce((sum, counters) => sum + counters[field], 0);
  const endTimestamp = Math.floor(turn.now.wallMs / 1000);
  return {
    slowScore,
    ...processorStats(processor),
    interval: {
      startTimestamp: Math.max(endTimestamp - Math.round(elapsedMs / 1000), 0),
      endTimestamp,
    },
    bytesRead: total("readBytes"),
    keysRead: total("readKeys"),
    bytesWritten: total("writtenBytes"),
    keysWritten: total("writtenKeys"),
    queryStats: QueryStats.make({ get: total("reads"), put: total("writes") }),
    peerStats: busiest.map(({ region, reads, writes, ...sizes }) =>
      PeerStat.make({
        regionId: region,
        queryStats: QueryStats.make({ get: reads, put: writes }),
        ...sizes,
      }),
    ),
  };
}

function processorUse(
  turn: LoadTurn,
  busyMs: number,
  cores: Cores | undefined,
  { flows, work, elapsedMs }: Omit<EndedWindow, "processor">,
): ProcessorUse {
  const { saturation, lightWork } = turn.storeConfig.load ?? DEFAULT_LOAD;
  const before = turn.load.window.processor;
  const latest = Math.min((busyMs - (before?.busyMs ?? busyMs)) / elapsedMs, 1);
  const utilization = (2 * latest + (before?.utilization ?? 0)) / 3;
  const least = saturation * (before?.saturatedSinceMs === undefined ? 1 : HYSTERESIS);
  const isSaturated = utilization >= least && work * 1000 > lightWork * elapsedMs;
  const sinceMs = before?.saturatedSinceMs ?? turn.now.monotonicMs - elapsedMs;
  // Hot regions must not merge if nothing would split them again.
  const isLight =
    splitsByLoad(turn) &&
    utilization < LIGHT_FRACTION * saturation &&
    !flows.some((flow) => exceedsReadThreshold(turn, flow, LIGHT_FRACTION * elapsedMs));
  const lightMs = isLight ? (before?.lightMs ?? 0) + elapsedMs : 0;
  const saturatedSinceMs = isSaturated ? sinceMs : undefined;
  return { busyMs, utilization, saturatedSinceMs, lightMs, cores };
}

const processorStats = (use: ProcessorUse | undefined): Partial<StoreStats> => ({
  utilizationPercent: use === undefined ? 0 : Math.max(Math.round(100 * use.utilization), 1),
  isSaturated: use?.saturatedSinceMs !== undefined,
  lacksIdleCore: use?.cores === "scarce",
  isLightlyLoaded: (use?.lightMs ?? 0) >= LIGHT_MS,
});
