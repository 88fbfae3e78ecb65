/**
 * The causal past of some moments, by Lamport's happens-before: of each node everything up to its
 * last message that reached one of them, directly or through others. A node's own events are in
 * order, so one time a node says all of it.
 */

/** One copy of a message that was taken in at the other end. */
export interface Arrival {
  readonly from: number;
  readonly to: number;
  readonly sentUs: number;
  /** Never before `sentUs`. */
  readonly arrivedUs: number;
}

/** What a node is at a time. */
export interface Moment {
  readonly node: number;
  readonly timeUs: number;
}

/**
 * Per node, the latest time that can have influenced any of `moments`, or -1. Events of one instant
 * on one node count as one, so the result may be too large by that instant, never too small.
 */
export function coneOf(
  count: number,
  arrivals: readonly Arrival[],
  moments: readonly Moment[],
): readonly number[] {
  const cutUs = Array.from({ length: count }, () => -1);
  for (const { node, timeUs } of moments) cutUs[node] = Math.max(cutUs[node] as number, timeUs);
  const latestFirst = arrivals.slice().sort((a, b) => b.arrivedUs - a.arrivedUs);
  // Later arrivals are already processed; only simultaneous ones can affect each other.
  for (let begin = 0; begin < latestFirst.length;) {
    const instant = (latestFirst[begin] as Arrival).arrivedUs;
    let end = begin;
    while (latestFirst[end]?.arrivedUs === instant) end += 1;
    for (let moved = true; moved;) {
      moved = false;
      for (let i = begin; i < end; i++) {
        const { from, to, sentUs } = latestFirst[i] as Arrival;
        if (instant > (cutUs[to] as number) || sentUs <= (cutUs[from] as number)) continue;
        cutUs[from] = sentUs;
        moved = true;
      }
    }
    begin = end;
  }
  return cutUs;
}
