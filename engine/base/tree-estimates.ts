/**
 * Where the entries of a B+tree lie, without a visit to each. Nodes do not know how much is below
 * them, so that is estimated by their children's: exact within a leaf, near the truth above.
 */
import { EMPTY_KEY } from "./bytes.ts";
import type { Key } from "./bytes.ts";
import { childAt, childIndex, countOf, keyAt, lowerBound, separatorAt } from "./tree-node.ts";
import type { Node } from "./tree-node.ts";
import type { Tree } from "./tree.ts";

/** About `count` entries from `key` on, which is one of them or was. */
export interface CountEstimate {
  readonly key: Key;
  readonly count: number;
}

/**
 * The entries of [start, end) (an empty end is no bound) in ascending size estimates of about
 * `most` at most.
 */
export function estimateCounts<V>(
  tree: Tree<V>,
  start: Key,
  end: Key,
  most: number,
): readonly CountEstimate[] {
  const estimates: CountEstimate[] = [];
  const upper = end === EMPTY_KEY ? undefined : end;
  if (tree.size > 0) divide(tree.root, tree.size, EMPTY_KEY, start, upper, { most, estimates });
  return estimates;
}

/**
 * Adds what is below `node`, which has about `count` entries from `first` on. Where `start` or
 * `end` is undefined, nothing below lies beyond it.
 */
function divide<V>(
  node: Node<V>,
  count: number,
  first: Key,
  start: Key | undefined,
  end: Key | undefined,
  into: { readonly most: number; readonly estimates: CountEstimate[] },
): void {
  const { most, estimates } = into;
  if (node.isLeaf) {
    const to = end === undefined ? countOf(node) : lowerBound(node, end);
    const step = Math.max(1, Math.floor(most));
    for (let at = start === undefined ? 0 : lowerBound(node, start); at < to; at += step) {
      estimates.push({ key: keyAt(node, at), count: Math.min(step, to - at) });
    }
    return;
  }
  if (start === undefined && end === undefined && count <= most) {
    estimates.push({ key: first, count });
    return;
  }
  const from = start === undefined ? 0 : childIndex(node, start);
  const last = countOf(node) - 1;
  const to = end === undefined ? last : childIndex(node, end);
  let grandchildren = 0;
  for (let i = 0; i <= last; i++) grandchildren += countOf(childAt(node, i));
  for (let i = from; i <= to; i++) {
    const child = childAt(node, i);
    divide(
      child,
      (count * countOf(child)) / grandchildren,
      i === 0 ? first : separatorAt(node, i - 1),
      i === from ? start : undefined,
      i === to ? end : undefined,
      into,
    );
  }
}
