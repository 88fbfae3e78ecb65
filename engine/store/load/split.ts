/**
 * Load-based split. As in TiKV, only reads count, and a region is split only at a key that divides
 * them about evenly: a single hot key splits nothing.
 */
import type { Key } from "../../base/bytes.ts";
import type { RegionId } from "../../base/ids.ts";
import { ceilMemcomparable, encodeMemcomparable } from "../../base/memcomparable.ts";
import { isLeader } from "../../raft/query.ts";
import { containsKey } from "../../region/descriptor.ts";
import { wakeForRequest } from "../../region/wake.ts";
import { splitAt } from "../sizes.ts";
import type { StoreTurn } from "../turn.ts";
import {
  type Counters,
  DEFAULT_LOAD,
  type FlowEvent,
  type FlowWindow,
  type SplitCandidate,
} from "./state.ts";

type Candidates = FlowWindow["candidates"];

const MAX_CANDIDATES = 16;
const SAMPLES_PER_TICK = 4;
const MIN_SAMPLES = 20;
const MAX_SAMPLES = 256;

export function withSamples(
  turn: StoreTurn,
  candidates: Candidates,
  events: readonly FlowEvent[],
): Candidates {
  if (candidates.size === 0) return candidates;
  const next = new Map<number, SplitCandidate>();
  for (const [region, { sinceMs, samples }] of candidates) {
    const reads = events.filter(
      (event) =>
        event.region === region &&
        event.key !== undefined &&
        event.key.length <= turn.config.maxKeyBytes,
    );
    const stride = Math.ceil(reads.length / SAMPLES_PER_TICK);
    const added = reads
      .filter((_, i) => i % stride === 0)
      .map(({ type, key }) => (type === "read" ? encodeMemcomparable(key!) : key!));
    next.set(region, { sinceMs, samples: [...samples, ...added].slice(-MAX_SAMPLES) });
  }
  return next;
}

/** Splits the regions that have been busy for long enough. Returns those to keep sampling. */
export function splitByLoad(
  turn: StoreTurn,
  flows: readonly Counters[],
  elapsedMs: number,
): Candidates {
  const { splitQps, splitBytesPerSecond, detectMs, splitBalance } =
    turn.before.config.load ?? DEFAULT_LOAD;
  const nowMs = turn.now.monotonicMs;
  const exceeds = (count: number, rate: number): boolean =>
    rate > 0 && count * 1000 >= rate * elapsedMs;
  const busy = flows.filter(
    ({ reads, readBytes }) => exceeds(reads, splitQps) || exceeds(readBytes, splitBytesPerSecond),
  );
  const next = new Map<number, SplitCandidate>();
  for (const { region, reads } of busy.slice(0, MAX_CANDIDATES)) {
    const replica = turn.replicas.get(region as RegionId);
    if (replica === undefined || !isLeader(replica.raft)) continue;
    const candidate = turn.load.window.candidates.get(region) ?? {
      sinceMs: nowMs - elapsedMs,
      samples: [],
    };
    const samples = candidate.samples.filter((key) => containsKey(replica.region, key));
    const border =
      nowMs - candidate.sinceMs >= detectMs ? balancedBorder(samples, splitBalance) : undefined;
    if (border === undefined || !splitAt(turn, wakeForRequest(turn, replica), [border])) {
      next.set(region, candidate);
      continue;
    }
    const fields = { region, qps: Math.round((reads * 1000) / elapsedMs) };
    turn.effects.push({
      type: "log",
      level: "info",
      message: "splitting a region by load",
      fields,
    });
  }
  return next;
}

/** The encoded key that divides `samples` most evenly, if the sides differ by at most `balance`. */
export function balancedBorder(samples: readonly Key[], balance: number): Key | undefined {
  if (samples.length < MIN_SAMPLES) return undefined;
  const sorted = samples.toSorted((a, b) => (a < b ? -1 : a > b ? 1 : 0));
  let best: Key | undefined;
  let least = balance * sorted.length;
  let before = 0;
  for (const border of sorted.map(ceilMemcomparable)) {
    while (before < sorted.length && sorted[before]! < border) before += 1;
    const difference = Math.abs(2 * before - sorted.length);
    if (difference <= least && difference < sorted.length) [best, least] = [border, difference];
  }
  return best;
}
