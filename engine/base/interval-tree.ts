/**
 * A persistent set of key ranges that may overlap, each with an id. It is an AVL tree ordered by
 * start and id. Each node knows the greatest end below it, so a search skips what cannot match.
 */
import { EMPTY_KEY, type Key } from "./bytes.ts";
import type { KeyRange } from "./range.ts";

export type IntervalTree = Node | undefined;

export interface Interval extends KeyRange {
  readonly id: number;
}

interface Node {
  readonly interval: Interval;
  readonly left: IntervalTree;
  readonly right: IntervalTree;
  readonly height: number;
  readonly maxEnd: Key;
}

/** The tree must not have the id yet. */
export function insert(tree: IntervalTree, added: Interval): IntervalTree {
  if (tree === undefined) return nodeOf(undefined, added, undefined);
  const { left, interval, right } = tree;
  return precedes(added, interval)
    ? balanced(insert(left, added), interval, right)
    : balanced(left, interval, insert(right, added));
}

export function remove(tree: IntervalTree, removed: Interval): IntervalTree {
  if (tree === undefined) return undefined;
  const { left, interval, right } = tree;
  if (removed.id !== interval.id) {
    return precedes(removed, interval)
      ? balanced(remove(left, removed), interval, right)
      : balanced(left, interval, remove(right, removed));
  }
  if (right === undefined) return left;
  let next = right;
  while (next.left !== undefined) next = next.left;
  return balanced(left, next.interval, remove(right, next.interval));
}

/** Visits the ids of the intervals that overlap `range`, in the order of their starts. */
export function forEachOverlapping(
  tree: IntervalTree,
  range: KeyRange,
  visit: (id: number) => void,
): void {
  for (let node = tree; node !== undefined && isBefore(range.start, node.maxEnd);) {
    const { start, end, id } = node.interval;
    forEachOverlapping(node.left, range, visit);
    if (!isBefore(start, range.end)) return;
    if (isBefore(range.start, end)) visit(id);
    node = node.right;
  }
}

const isBefore = (key: Key, end: Key): boolean => end === EMPTY_KEY || key < end;

const precedes = (a: Interval, b: Interval): boolean =>
  a.start === b.start ? a.id < b.id : a.start < b.start;

const heightOf = (tree: IntervalTree): number => tree?.height ?? 0;

const laterEnd = (end: Key, tree: IntervalTree): Key =>
  tree !== undefined && end !== EMPTY_KEY && isBefore(end, tree.maxEnd) ? tree.maxEnd : end;

const nodeOf = (left: IntervalTree, interval: Interval, right: IntervalTree): Node => ({
  interval,
  left,
  right,
  height: 1 + Math.max(heightOf(left), heightOf(right)),
  maxEnd: laterEnd(laterEnd(interval.end, left), right),
});

/** The heights of `left` and `right` differ by at most two. */
function balanced(left: IntervalTree, interval: Interval, right: IntervalTree): Node {
  if (left !== undefined && left.height > heightOf(right) + 1) {
    const inner = left.right;
    if (inner === undefined || inner.height <= heightOf(left.left))
      return nodeOf(left.left, left.interval, nodeOf(inner, interval, right));
    const lower = nodeOf(left.left, left.interval, inner.left);
    return nodeOf(lower, inner.interval, nodeOf(inner.right, interval, right));
  }
  if (right !== undefined && right.height > heightOf(left) + 1) {
    const inner = right.left;
    if (inner === undefined || inner.height <= heightOf(right.right))
      return nodeOf(nodeOf(left, interval, inner), right.interval, right.right);
    const upper = nodeOf(inner.right, right.interval, right.right);
    return nodeOf(nodeOf(left, interval, inner.left), inner.interval, upper);
  }
  return nodeOf(left, interval, right);
}
