/**
 * Splits by load. As in TiKV, a region whose reads exceed a threshold is halved. A saturated store
 * also splits the regions that PD could spread, whatever their work, if that gains more than it
 * costs (docs/design/placement.md#scheduling).
 */
import { EMPTY_KEY, type Key } from "../../base/bytes.ts";
import type { RegionId } from "../../base/ids.ts";
import type { LogEffect } from "../../base/log.ts";
import { ceilMemcomparable } from "../../base/memcomparable.ts";
import type { LoadSplit } from "../../protocol/gen/pdpb.ts";
import { isLeader } from "../../raft/query.ts";
import { borderAt, isDecodable } from "../../region/borders.ts";
import { containsKey } from "../../region/descriptor.ts";
import type { Replica } from "../../region/replica.ts";
import { wakeForRequest } from "../../region/wake.ts";
import { mayHaveAny } from "../../storage/lsm/size-estimates.ts";
import { stackOf } from "../../storage/state.ts";
import { DEFAULT_LOAD } from "../defaults.ts";
import { keepsRawSplitKeys } from "../split/propose.ts";
import { splitNear } from "../split/requests.ts";
import { compareKeys, type Histogram, histogramOf, planSplit } from "./histogram.ts";
import { isRead, MAX_SAMPLES, weighBy, workOfFlow } from "./samples.ts";
import type { Counters, FlowWindow, ProcessorUse, Sample, SplitCandidate } from "./state.ts";
import type { LoadTurn } from "./turn.ts";

export interface EndedWindow {
  /** Busiest first. */
  readonly flows: readonly Readonly<Counters>[];
  /** The work of all regions. */
  readonly work: number;
  readonly elapsedMs: number;
  readonly processor: ProcessorUse | undefined;
}

export const SPLIT_TO_SPREAD = "splitting a region to spread its load";

const MAX_CANDIDATES = 16;
/** A saturated store samples the regions that have this fraction of its work. */
const CANDIDATE_SHARE = 1 / 8;
const MIN_SAMPLES = 20;
const MAX_READ_SAMPLES = 1024;
/** No store serves so many reads. TiKV's users turn splits by load off with such a threshold. */
const UNREACHABLE_QPS = 1_000_000;

/** Splits the regions that have been read too much for long enough. Returns those to sample. */
export function reviewCandidates(turn: LoadTurn, ended: EndedWindow): FlowWindow["candidates"] {
  const { flows, work, elapsedMs, processor } = ended;
  const leastWork = processor?.saturatedSinceMs === undefined ? Infinity : CANDIDATE_SHARE * work;
  const isReadMuch = (flow: Counters): boolean => exceedsReadThreshold(turn, flow, elapsedMs);
  const busy = flows.filter((flow) => isReadMuch(flow) || workOfFlow(flow) >= leastWork);
  const next = new Map<number, SplitCandidate>();
  for (const flow of busy.slice(0, MAX_CANDIDATES)) {
    const replica = ledReplica(turn, flow.region);
    if (replica === undefined) continue;
    const old = turn.load.window.candidates.get(flow.region);
    const sinceMs = old?.readSinceMs ?? turn.now.monotonicMs - elapsedMs;
    const readSinceMs = isReadMuch(flow) ? sinceMs : undefined;
    const candidate = { samples: [], bytes: 0, taken: 0, ...old, readSinceMs, flow };
    if (!splitByReads(turn, replica, candidate, elapsedMs)) next.set(flow.region, candidate);
  }
  return next;
}

export function exceedsReadThreshold(turn: LoadTurn, flow: Counters, elapsedMs: number): boolean {
  const { splitQps, splitBytesPerSecond } = turn.storeConfig.load ?? DEFAULT_LOAD;
  const exceeds = (count: number, rate: number): boolean =>
    rate > 0 && count * 1000 >= rate * elapsedMs;
  return exceeds(flow.reads, splitQps) || exceeds(flow.readBytes, splitBytesPerSecond);
}

function splitByReads(
  turn: LoadTurn,
  replica: Replica,
  candidate: SplitCandidate,
  elapsedMs: number,
): boolean {
  if (!hasLasted(turn, candidate.readSinceMs)) return false;
  const { splitBalance } = turn.storeConfig.load ?? DEFAULT_LOAD;
  const reads = samplesIn(replica, candidate).filter(isRead).slice(-MAX_READ_SAMPLES);
  const boundary = balancedSplitKey(
    reads.map(({ first }) => first),
    splitBalance,
  );
  if (boundary === undefined) return false;
  const qps = Math.round((candidate.flow.reads * 1000) / elapsedMs);
  return split(turn, replica, [boundary], "splitting a region by load", { qps });
}

export function splitsByLoad({ storeConfig }: LoadTurn): boolean {
  const { splitQps } = storeConfig.load ?? DEFAULT_LOAD;
  return splitQps > 0 && splitQps < UNREACHABLE_QPS;
}

/** Takes the splits that PD offers in its response to a store heartbeat, if they pay. */
export function onLoadSplits(turn: LoadTurn, offers: readonly LoadSplit[]): void {
  const { minGain } = turn.storeConfig.load ?? DEFAULT_LOAD;
  if (!splitsByLoad(turn)) return;
  if (!hasLasted(turn, turn.load.window.processor?.saturatedSinceMs)) return;
  for (const offer of offers.slice(0, MAX_CANDIDATES)) {
    const { regionId, gain } = offer;
    const replica = gain >= minGain ? ledReplica(turn, regionId) : undefined;
    const keys = replica && keysToSpread(turn, replica, offer);
    if (replica === undefined || keys === undefined) continue;
    if (!split(turn, replica, keys, SPLIT_TO_SPREAD, { parts: keys.length + 1 })) continue;
    const candidates = new Map(turn.load.window.candidates);
    candidates.delete(regionId);
    turn.load = { ...turn.load, window: { ...turn.load.window, candidates } };
  }
}

/** The keys of a split that pays. Clients decode borders, so encoded keys are preferred. */
function keysToSpread(
  turn: LoadTurn,
  replica: Replica,
  { parts, gain }: LoadSplit,
): readonly Key[] | undefined {
  const { splitBalance, minGain } = turn.storeConfig.load ?? DEFAULT_LOAD;
  const plan = (round: (key: Key) => Key): readonly Key[] | undefined => {
    const histogram = sampledHistogram(turn, replica, parts, round);
    if (histogram === undefined) return undefined;
    const { keys, largestShare, cost } = planSplit(histogram, parts);
    if (largestShare > (1 + splitBalance) / 2) return undefined;
    return Math.min(gain, 1 / largestShare) < minGain * cost ? undefined : keys;
  };
  // Only exact keys reveal ascending ones: a key that is rounded up may lie among later samples.
  const exact = plan(borderAt);
  if (exact === undefined || exact.every(isDecodable) || keepsRawSplitKeys(turn)) return exact;
  return plan(ceilMemcomparable) ?? (allowsRawBorders(turn, replica) ? exact : undefined);
}

/**
 * The transactional scans of TiKV's clients fail at a raw border. So a store with transactional
 * data adds one for load only next to another.
 */
export function allowsRawBorders(turn: LoadTurn, { region }: Replica): boolean {
  if (keepsRawSplitKeys(turn) || ![region.startKey, region.endKey].every(isDecodable)) return true;
  return !mayHaveAny(stackOf(turn.storage), "write", { start: EMPTY_KEY, end: EMPTY_KEY });
}

/** Undefined until there are enough samples for so many parts. */
export function sampledHistogram(
  turn: LoadTurn,
  replica: Replica,
  parts: number,
  round: (key: Key) => Key,
): Histogram | undefined {
  const { samplesPerPart } = turn.storeConfig.load ?? DEFAULT_LOAD;
  const candidate = turn.load.window.candidates.get(replica.region.id);
  if (candidate === undefined || candidate.taken < Math.min(parts * samplesPerPart, MAX_SAMPLES))
    return undefined;
  const samples = samplesIn(replica, candidate);
  if (samples.length < MIN_SAMPLES) return undefined;
  return histogramOf(samples, weighBy(candidate.flow, samples), round);
}

const samplesIn = ({ region }: Replica, { samples }: SplitCandidate): readonly Sample[] =>
  samples.filter(({ first, last }) => containsKey(region, first) && containsKey(region, last));

export const hasLasted = ({ now, storeConfig }: LoadTurn, sinceMs: number | undefined): boolean =>
  sinceMs !== undefined && now.monotonicMs - sinceMs >= (storeConfig.load ?? DEFAULT_LOAD).detectMs;

export function ledReplica(turn: LoadTurn, region: number): Replica | undefined {
  const replica = turn.replicas.get(region as RegionId);
  return replica !== undefined && isLeader(replica.raft) ? replica : undefined;
}

function split(
  turn: LoadTurn,
  replica: Replica,
  boundaries: readonly Key[],
  message: string,
  details: LogEffect["fields"],
): boolean {
  if (boundaries.length === 0 || !splitNear(turn, wakeForRequest(turn, replica), boundaries))
    return false;
  const fields = { region: replica.region.id, ...details };
  turn.effects.push({ type: "log", level: "info", message, fields });
  return true;
}

/** The encoded key that divides `samples` most evenly, if the sides differ by at most `balance`. */
function balancedSplitKey(samples: readonly Key[], balance: number): Key | undefined {
  if (samples.length < MIN_SAMPLES) return undefined;
  const sorted = samples.toSorted(compareKeys);
  let best: Key | undefined;
  let least = balance * sorted.length;
  let before = 0;
  for (const boundary of sorted.map(ceilMemcomparable)) {
    while (before < sorted.length && sorted[before]! < boundary) before += 1;
    const difference = Math.abs(2 * before - sorted.length);
    if (difference <= least && difference < sorted.length) [best, least] = [boundary, difference];
  }
  return best;
}
