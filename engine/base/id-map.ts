/**
 * A persistent ordered map with ids as keys: a B+tree with path copying, like `tree.ts`. A node
 * holds its ids unboxed in one array, so a lookup makes no key and follows no pointers to compare.
 * Empty nodes are dropped but small ones are not merged: the depth follows the number of inserts.
 *
 * It shares no code with `tree.ts`: one search for both numbers and strings would be polymorphic on
 * the hottest path of both, and ids need none of that tree's cursors, range cuts or batched edits.
 */

export interface IdMap<out V> {
  readonly size: number;
  readonly root: Node<V>;
}

/** In a branch, `ids[i]` separates child `i` from the one before; `ids[0]` is not compared. */
interface Node<out V> {
  readonly isLeaf: boolean;
  readonly ids: readonly number[];
  readonly items: readonly (V | Node<V>)[];
}

const MAX_ITEMS = 32;

export const empty = <V>(): IdMap<V> => ({ size: 0, root: { isLeaf: true, ids: [], items: [] } });

export function get<V>({ root }: IdMap<V>, id: number): V | undefined {
  let node = root;
  while (!node.isLeaf) node = node.items[floorIndex(node, id)] as Node<V>;
  const at = floorIndex(node, id);
  return at >= 0 && node.ids[at] === id ? (node.items[at] as V) : undefined;
}

export const has = <V>(map: IdMap<V>, id: number): boolean => get(map, id) !== undefined;

export function set<V extends object | number>(map: IdMap<V>, id: number, value: V): IdMap<V> {
  const size = map.size + (get(map, id) === undefined ? 1 : 0);
  const root = setBelow(map.root, id, value);
  if (root.ids.length <= MAX_ITEMS) return { size, root };
  const halves = split(root);
  return { size, root: { isLeaf: false, ids: halves.map(({ ids }) => ids[0]!), items: halves } };
}

/** The same map if `id` is absent. */
export function remove<V>(map: IdMap<V>, id: number): IdMap<V> {
  if (!has(map, id)) return map;
  let root = removeBelow(map.root, id);
  while (!root.isLeaf && root.ids.length === 1) root = root.items[0] as Node<V>;
  return { size: map.size - 1, root };
}

/** Calls `test` in ascending order from the id `from` on. Returns the first id that passes it. */
export const findId = <V>(
  { root }: IdMap<V>,
  from: number,
  test: (value: V) => boolean,
): number | undefined => findBelow(root, from, test);

/** In ascending order of id. */
export function values<V>(map: IdMap<V>): V[] {
  const found: V[] = [];
  findId(map, 0, (value) => {
    found.push(value);
    return false;
  });
  return found;
}

/** The last index whose id is at most `id`. If there is none: -1 in a leaf, 0 in a branch. */
function floorIndex({ isLeaf, ids }: Node<unknown>, id: number): number {
  let low = isLeaf ? 0 : 1;
  let high = ids.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (ids[middle]! <= id) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}

/** The result may have one item too many. */
function setBelow<V>(node: Node<V>, id: number, value: V): Node<V> {
  const { isLeaf, ids, items } = node;
  const at = floorIndex(node, id);
  if (isLeaf) {
    if (at >= 0 && ids[at] === id) return withItem(node, at, value);
    return { isLeaf, ids: ids.toSpliced(at + 1, 0, id), items: items.toSpliced(at + 1, 0, value) };
  }
  const child = setBelow(items[at] as Node<V>, id, value);
  if (child.ids.length <= MAX_ITEMS) return withItem(node, at, child);
  const [left, right] = split(child);
  return {
    isLeaf,
    ids: ids.toSpliced(at + 1, 0, right.ids[0]!),
    items: items.toSpliced(at, 1, left, right),
  };
}

function removeBelow<V>(node: Node<V>, id: number): Node<V> {
  const { isLeaf, ids, items } = node;
  const at = floorIndex(node, id);
  const child = isLeaf ? undefined : removeBelow(items[at] as Node<V>, id);
  if (child !== undefined && child.ids.length > 0) return withItem(node, at, child);
  return { isLeaf, ids: ids.toSpliced(at, 1), items: items.toSpliced(at, 1) };
}

function findBelow<V>(
  node: Node<V>,
  from: number,
  test: (value: V) => boolean,
): number | undefined {
  const { isLeaf, ids, items } = node;
  for (let i = Math.max(floorIndex(node, from), 0); i < ids.length; i++) {
    if (isLeaf) {
      if (ids[i]! >= from && test(items[i] as V)) return ids[i];
    } else {
      const id = findBelow(items[i] as Node<V>, from, test);
      if (id !== undefined) return id;
    }
  }
  return undefined;
}

function withItem<V>(node: Node<V>, at: number, item: V | Node<V>): Node<V> {
  const items = node.items.slice();
  items[at] = item;
  return { isLeaf: node.isLeaf, ids: node.ids, items };
}

/** New ids are mostly the highest, so the left node is left the fuller one. */
function split<V>({ isLeaf, ids, items }: Node<V>): readonly [Node<V>, Node<V>] {
  const at = (MAX_ITEMS * 3) / 4;
  return [
    { isLeaf, ids: ids.slice(0, at), items: items.slice(0, at) },
    { isLeaf, ids: ids.slice(at), items: items.slice(at) },
  ];
}
