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
import { splitAt } from "../split/checker.ts";
import type { Counters, FlowEvent, FlowWindow, SplitCandidate } from "./state.ts";
import { DEFAULT_LOAD } from "../defaults.ts";
import type { LoadTurn } from "./turn.ts";

type Candidates = FlowWindow["candidates"];

const MAX_CANDIDATES = 16;
const SAMPLES_PER_TICK = 4;
const MIN_SAMPLES = 20;
const MAX_SAMPLES = 256;

export function withSamples(candidates: Candidates, events: readonly FlowEvent[]): Candidates {
  if (candidates.size === 0) return candidates;
  const next = new Map<number, SplitCandidate>();
  for (const [region, { sinceMs, samples }] of candidates) {
    const reads = events.filter(
      (event) => event.region === region && event.firstKeys !== undefined,
    );
    const count = reads.reduce((sum, { firstKeys }) => sum + firstKeys!.length, 0);
    const stride = Math.ceil(count / SAMPLES_PER_TICK);
    const added: Key[] = [];
    let at = 0;
    for (const { type, firstKeys = [] } of reads) {
      for (; at < firstKeys.length; at += stride)
        added.push(type === "read" ? encodeMemcomparable(firstKeys[at]!) : firstKeys[at]!);
      at -= firstKeys.length;
    }
    next.set(region, { sinceMs, samples: [...samples, ...added].slice(-MAX_SAMPLES) });
  }
  return next;
}

/** Splits the regions that have been busy for long enough. Returns those to keep sampling. */
export function splitByLoad(
  turn: LoadTurn,
  flows: readonly Counters[],
  elapsedMs: number,
): Candidates {
  const { splitQps, splitBytesPerSecond, detectMs, splitBalance } =
    turn.storeConfig.load ?? DEFAULT_LOAD;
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
    const boundary =
      nowMs - candidate.sinceMs >= detectMs ? balancedSplitKey(samples, splitBalance) : undefined;
    if (boundary === undefined || !splitAt(turn, wakeForRequest(turn, replica), [boundary])) {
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
export function balancedSplitKey(samples: readonly Key[], balance: number): Key | undefined {
  if (samples.length < MIN_SAMPLES) return undefined;
  const sorted = samples.toSorted((a, b) => (a < b ? -1 : a > b ? 1 : 0));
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
