/**
 * Random streams of one disk. `disk/MACHINE/LANE/N` decides latency and failures of a lane's N-th
 * write. Jobs share the lane `job`.
 */
import { baseOf, type Decisions, isDrawn } from "../base/decisions/decisions.ts";
import { MEDIAN, type QuickRandom, quickRandom, type Random } from "../base/random.ts";
import type { Track } from "./tracks.ts";

/** Mutable: counts the writes that have begun, or that have ended. */
interface Series {
  readonly base: number;
  readonly drawn: boolean;
  count: number;
}

export interface DiskRandomness {
  readonly decisions: Decisions;
  readonly name: string;
  readonly series: Map<string, Series>;
  readonly random: QuickRandom;
}

export const diskRandomnessOf = (decisions: Decisions, name: string): DiskRandomness => ({
  decisions,
  name: `disk/${name}`,
  series: new Map(),
  random: quickRandom(),
});

/** The generator for the next write to start; valid until the next call. */
export const onBeginning = (randomness: DiskRandomness, track: Track): Random =>
  next(randomness, track, "");

/** The generator for the next write to finish; valid until the next call. */
export const onEnding = (randomness: DiskRandomness, track: Track): Random =>
  next(randomness, track, "/end");

function next(
  { decisions, name, series, random }: DiskRandomness,
  track: Track,
  purpose: string,
): Random {
  const lane = typeof track === "string" ? track : "job";
  const own = series.getOrInsertComputed(lane + purpose, () => {
    const id = `${name}/${lane}`;
    decisions.decisionLog?.series.add(id);
    return { base: baseOf(decisions, id + purpose), drawn: isDrawn(decisions, id), count: 0 };
  });
  return own.drawn ? random.reseed(own.base, own.count++) : MEDIAN;
}
