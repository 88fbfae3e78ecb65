/**
 * A persistent ordered map with ids as keys: a B+tree with path copying, like `tree.ts`. A node
 * holds its ids unboxed in one array, so a lookup makes no key and follows no pointers to compare.
 * Empty nodes are dropped but small ones are not merged: the depth follows the number of inserts.
 *
 * It shares no code with `tree.ts`: one search for both numbers and strings would be polymorphic on
 * the hottest path of both, and ids need none of that tree's cursors or range cuts.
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
  /** The edit that has made this node. It may replace the node's items in place. */
  readonly owner: Owner;
}

type Owner = object | undefined;

const MAX_ITEMS = 32;

const nodeOf = <V>(
  isLeaf: boolean,
  ids: Node<V>["ids"],
  items: Node<V>["items"],
  owner: Owner,
): Node<V> => ({ isLeaf, ids, items, owner });

export const empty = <V>(): IdMap<V> => ({ size: 0, root: nodeOf<V>(true, [], [], undefined) });

export function get<V>({ root }: IdMap<V>, id: number): V | undefined {
  let node = root;
  while (!node.isLeaf) node = node.items[floorIndex(node, id)] as Node<V>;
  const at = floorIndex(node, id);
  return at >= 0 && node.ids[at] === id ? (node.items[at] as V) : undefined;
}

export const has = <V>(map: IdMap<V>, id: number): boolean => get(map, id) !== undefined;

export const set = <V extends object | number>(map: IdMap<V>, id: number, value: V): IdMap<V> =>
  setAs(map, id, value, undefined);

/** The same map if `id` is absent. */
export const remove = <V>(map: IdMap<V>, id: number): IdMap<V> => removeAs(map, id, undefined);

/** A series of changes that copies each path once. The map that it starts from is not changed. */
export class Edit<V extends object | number> {
  private map: IdMap<V>;
  private owner: Owner = {};

  constructor(map: IdMap<V>) {
    this.map = map;
  }

  get(id: number): V | undefined {
    return get(this.map, id);
  }

  set(id: number, value: V): void {
    this.map = setAs(this.map, id, value, this.owner);
  }

  remove(id: number): void {
    this.map = removeAs(this.map, id, this.owner);
  }

  /** Later changes do not affect the result. */
  done(): IdMap<V> {
    this.owner = undefined;
    return this.map;
  }
}

export const edit = <V extends object | number>(map: IdMap<V>): Edit<V> => new Edit(map);

/** As `set` and `remove`, but nodes that `owner` has created are changed in place. */
export function setAs<V>(map: IdMap<V>, id: number, value: V, owner: Owner): IdMap<V> {
  const size = map.size + (get(map, id) === undefined ? 1 : 0);
  const root = setBelow(map.root, id, value, owner);
  if (root.ids.length <= MAX_ITEMS) return { size, root };
  const halves = split(root);
  return { size, root: nodeOf<V>(false, [halves[0].ids[0]!, halves[1].ids[0]!], halves, owner) };
}

export function removeAs<V>(map: IdMap<V>, id: number, owner: Owner): IdMap<V> {
  if (!has(map, id)) return map;
  let root = removeBelow(map.root, id, owner);
  while (!root.isLeaf && root.ids.length === 1) root = root.items[0] as Node<V>;
  return { size: map.size - 1, root };
}

/** In ascending order from the id `from` on. */
export function* entries<V>({ root }: IdMap<V>, from: number = 0): IterableIterator<[number, V]> {
  for (let next: number | undefined = from; next !== undefined;) {
    const start: number = next;
    let node = root;
    next = undefined;
    while (!node.isLeaf) {
      const at = floorIndex(node, start);
      if (at + 1 < node.ids.length) next = node.ids[at + 1];
      node = node.items[at] as Node<V>;
    }
    const { ids, items } = node;
    for (let i = 0; i < ids.length; i++) if (ids[i]! >= start) yield [ids[i]!, items[i] as V];
  }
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
  collect(map.root, found);
  return found;
}

function collect<V>({ isLeaf, items }: Node<V>, found: V[]): void {
  for (let i = 0; i < items.length; i++) {
    if (isLeaf) found.push(items[i] as V);
    else collect(items[i] as Node<V>, found);
  }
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
function setBelow<V>(node: Node<V>, id: number, value: V, owner: Owner): Node<V> {
  const { isLeaf, ids, items } = node;
  const at = floorIndex(node, id);
  if (isLeaf) {
    if (at >= 0 && ids[at] === id) return withItem(node, at, value, owner);
    return nodeOf(true, ids.toSpliced(at + 1, 0, id), items.toSpliced(at + 1, 0, value), owner);
  }
  const child = setBelow(items[at] as Node<V>, id, value, owner);
  if (child.ids.length <= MAX_ITEMS) return withItem(node, at, child, owner);
  const [left, right] = split(child);
  const separators = ids.toSpliced(at + 1, 0, right.ids[0]!);
  return nodeOf(false, separators, items.toSpliced(at, 1, left, right), owner);
}

function removeBelow<V>(node: Node<V>, id: number, owner: Owner): Node<V> {
  const { isLeaf, ids, items } = node;
  const at = floorIndex(node, id);
  const child = isLeaf ? undefined : removeBelow(items[at] as Node<V>, id, owner);
  if (child !== undefined && child.ids.length > 0) return withItem(node, at, child, owner);
  return nodeOf(isLeaf, ids.toSpliced(at, 1), items.toSpliced(at, 1), owner);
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

function withItem<V>(node: Node<V>, at: number, item: V | Node<V>, owner: Owner): Node<V> {
  const isOwned = owner !== undefined && node.owner === owner;
  const items = isOwned ? (node.items as (V | Node<V>)[]) : node.items.slice();
  items[at] = item;
  return isOwned ? node : nodeOf(node.isLeaf, node.ids, items, owner);
}

/** New ids are mostly the highest, so the left node is left the fuller one. */
function split<V>({ isLeaf, ids, items, owner }: Node<V>): readonly [Node<V>, Node<V>] {
  const at = (MAX_ITEMS * 3) / 4;
  return [
    nodeOf(isLeaf, ids.slice(0, at), items.slice(0, at), owner),
    nodeOf(isLeaf, ids.slice(at), items.slice(at), owner),
  ];
}
