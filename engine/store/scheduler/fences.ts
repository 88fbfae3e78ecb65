/**
 * Refuses the raw writes that their client has given up (docs/design/008-regions-and-stores.md).
 * The state is in memory only: a write names its leader's term, and no term outlasts a process.
 */
import * as idMap from "../../base/id-map.ts";
import { WriteFence } from "../../protocol/gen/errorpb.ts";

export const MAX_WRITERS = 65_536;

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
  const isFull = known === undefined && fences.generations.size >= MAX_WRITERS;
  const { epoch, generations } = isFull ? noFences(fences.epoch + 1) : fences;
  return { epoch, generations: idMap.set(generations, writer, generation) };
}

/** The fence that a write needs at a leader of `term`; undefined if `given` will do. */
export function neededFence(
  { epoch, generations }: Fences,
  term: number,
  given: WriteFence,
): WriteFence | undefined {
  const { writer } = given;
  const generation = idMap.get(generations, writer) ?? 0;
  const isCurrent = given.term === term && given.epoch === epoch && given.generation >= generation;
  return isCurrent ? undefined : WriteFence.make({ term, epoch, writer, generation });
}
