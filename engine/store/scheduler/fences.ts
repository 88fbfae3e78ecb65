/**
 * Refuses the raw writes that their client has given up (docs/design/regions.md).
 * The state is in memory only: a write names its leader's term, and no term outlasts a process.
 */
import { assert } from "../../base/assert.ts";
import * as idMap from "../../base/id-map.ts";
import { WriteFence } from "../../protocol/gen/errorpb.ts";

export const MAX_WRITERS = 65_536;
/** In one request. A write gains one only when its region changes after a lost attempt. */
export const MAX_LOST_ATTEMPTS = 256;
/**
 * How far an attempt's time may lag behind the leader's. The region's record would forget an older
 * attempt early.
 */
const MAX_LAG_US = 60_000_000;
/**
 * The greatest time that a leader tells its clients. A client counts upwards from that time, and
 * stays within the safe integers whatever times other clients have sent.
 */
const MAX_TIME_US = 2 ** 52;

export interface Fences {
  /** How often `generations` was emptied because it was full. */
  readonly epoch: number;
  /** By writer, the greatest generation that it has sent. Absent for 0. */
  readonly generations: idMap.IdMap<number>;
}

export const noFences = (epoch: number = 0): Fences => ({ epoch, generations: idMap.empty() });

/** Notes the generation of a write. */
export function withFence(fences: Fences, { writer, generation }: WriteFence): Fences {
  const known = idMap.get(fences.generations, writer);
  if (generation <= (known ?? 0)) return fences;
  assert(fences.generations.size <= MAX_WRITERS, "the table of writers is bounded");
  const isFull = known === undefined && fences.generations.size >= MAX_WRITERS;
  const { epoch, generations } = isFull ? noFences(fences.epoch + 1) : fences;
  return { epoch, generations: idMap.set(generations, writer, generation) };
}

/** The time that a leader tells its clients. No result depends on how exact it is. */
export const leaderTimeUs = (wallMs: number, forgottenUs: number = 0): number =>
  Math.min(MAX_TIME_US, Math.max(Math.floor(wallMs * 1000), forgottenUs + 1));

const isTimely = ({ attempt }: WriteFence, timeUs: number): boolean =>
  attempt === undefined || attempt.timeUs > Math.max(0, timeUs - MAX_LAG_US);

/** The fence that a write needs at a leader of `term`; undefined if `given` will do. */
export function neededFence(
  { epoch, generations }: Fences,
  term: number,
  given: WriteFence,
  timeUs: number = 0,
): WriteFence | undefined {
  const { writer } = given;
  const generation = idMap.get(generations, writer) ?? 0;
  const isCurrent = given.term === term && given.epoch === epoch && given.generation >= generation;
  if (isCurrent && isTimely(given, timeUs)) return undefined;
  return WriteFence.make({ term, epoch, writer, generation, timeUs });
}
