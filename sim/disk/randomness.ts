/**
 * Random streams of one disk. `disk/MACHINE/LANE/N` decides latency and failures of a lane's N-th
 * write. Jobs share the lane `job`.
 */
import type { Decisions } from "../base/decisions/decisions.ts";
import { baseOf, isDrawn } from "../base/decisions/decisions.ts";
import { MEDIAN, type QuickRandom, quickRandom, type Random } from "../base/random.ts";
import type { Track } from "./tracks.ts";

/** Mutable: counts what was begun and what has ended. */
interface Series {
  readonly beginnings: number;
  readonly endings: number;
  readonly drawn: boolean;
  begun: number;
  ended: number;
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
export function onBeginning(randomness: DiskRandomness, track: Track): Random {
  const series = seriesOf(randomness, track);
  const number = series.begun;
  series.begun = number + 1;
  return series.drawn ? randomness.random.reseed(series.beginnings, number) : MEDIAN;
}

/** The generator for the next write to finish; valid until the next call. */
export function onEnding(randomness: DiskRandomness, track: Track): Random {
  const series = seriesOf(randomness, track);
  const number = series.ended;
  series.ended = number + 1;
  return series.drawn ? randomness.random.reseed(series.endings, number) : MEDIAN;
}

function seriesOf({ decisions, name, series }: DiskRandomness, track: Track): Series {
  const lane = typeof track === "string" ? track : "job";
  const known = series.get(lane);
  if (known !== undefined) return known;
  const id = `${name}/${lane}`;
  decisions.decisionLog?.series.add(id);
  const made = {
    beginnings: baseOf(decisions, id),
    endings: baseOf(decisions, `${id}/end`),
    drawn: isDrawn(decisions, id),
    begun: 0,
    ended: 0,
  };
  series.set(lane, made);
  return made;
}
