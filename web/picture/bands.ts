/** Assigns leader and candidate bands to rows of their lane. */
import type { RoleSpan } from "./scene.ts";

/** Row assignments shared between slices of a timeline, so that bands do not move. */
export type KeptLines = Map<string, number>;

/**
 * Puts what overlaps in time on different lines of its lane, and a group on the line that it had
 * there before, where that is free. `spans` are in order of beginning. Gives how many lines each of
 * `count` lanes needs.
 */
export function placeBands(
  spans: readonly RoleSpan[],
  count: number,
  kept: KeptLines,
): readonly number[] {
  /** By lane and line: until when it is taken. */
  const taken: number[][] = Array.from({ length: count }, () => []);
  for (const span of spans) {
    if (span.role === "follower") continue;
    const { node, group, beginUs, endUs } = span;
    const lines = taken[node] as number[];
    const isFree = (line: number | undefined): line is number =>
      line !== undefined && (lines[line] ?? 0) <= beginUs;
    const member = `${node}/${group}`;
    const wanted = [kept.get(`${member}/${beginUs}`), kept.get(member)].find(isFree);
    const free = lines.findIndex((untilUs) => untilUs <= beginUs);
    span.line = wanted ?? (free < 0 ? lines.length : free);
    while (lines.length <= span.line) lines.push(0);
    lines[span.line] = endUs;
    kept.set(member, span.line);
    kept.set(`${member}/${beginUs}`, span.line);
  }
  return taken.map(({ length }) => length);
}
