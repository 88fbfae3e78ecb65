/**
 * A persistent ordered map with ids as keys: a radix tree with path copying. Ids are whole numbers
 * that are not negative. A node has 32 slots, and a bitmap of those in use. So a lookup compares no
 * ids and reads few cache lines, which matters because most regions' paths are not in the CPU's
 * cache. A branch has at least two children, and the levels between them are left out.
 */
import { assert } from "./assert.ts";

/** A map is its root node. */
export interface IdMap<out V> {
  readonly size: number;
  /** The first id of slot 0, and how many ids a slot covers: 1 in a leaf, or a power of 32. */
  readonly base: number;
  readonly width: number;
  /** Bit n is set if slot n has an item. */
  readonly slots: number;
  readonly items: readonly (V | IdMap<V>)[];
  /** The edit that has made this node. It may change the node in place. */
  readonly owner: Owner;
}

type Owner = object | undefined;
type Items<V> = IdMap<V>["items"];

const SLOTS = 32;

export const empty = <V>(): IdMap<V> => ({
  size: 0,
  base: 0,
  width: 1,
  slots: 0,
  items: [],
  owner: undefined,
});

/** `id` may be any number. */
export function get<V>(map: IdMap<V>, id: number): V | undefined {
  for (let node = map; ;) {
    const slot = slotOf(node, id);
    if (!isUsed(node, slot)) return undefined;
    const item = node.items[placeOf(node, slot)];
    if (node.width === 1) return item as V;
    node = item as IdMap<V>;
  }
}

export const has = <V>(map: IdMap<V>, id: number): boolean => get(map, id) !== undefined;

export const set = <V extends object | number>(map: IdMap<V>, id: number, value: V): IdMap<V> =>
  setAs(map, id, value, undefined);

/** Returns `map` itself if `id` is absent. */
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
  return map.size === 0 ? leafOf(id, value, owner) : setBelow(map, id, value, owner);
}

export function removeAs<V>(map: IdMap<V>, id: number, owner: Owner): IdMap<V> {
  return has(map, id) ? removeBelow(map, id, owner) : map;
}

/** Yields the entries in ascending order, starting at the id `from`. */
export function* entries<V>(map: IdMap<V>, from: number = 0): IterableIterator<[number, V]> {
  const nodes = [map];
  for (let node = nodes.pop(); node !== undefined; node = nodes.pop()) {
    const { base, width, items } = node;
    let slots = slotsFrom(node, from);
    let at = items.length - countBits(slots);
    if (width > 1) for (let i = items.length - 1; i >= at; i--) nodes.push(items[i] as IdMap<V>);
    else for (; slots !== 0; slots &= slots - 1) yield [base + lowestBit(slots), items[at++] as V];
  }
}

/** Calls `test` in ascending order from the id `from` on. Returns the first id that passes it. */
export function findId<V>(
  map: IdMap<V>,
  from: number,
  test: (value: V) => boolean,
): number | undefined {
  const { base, width, items } = map;
  let slots = slotsFrom(map, from);
  for (let at = items.length - countBits(slots); slots !== 0; slots &= slots - 1) {
    const item = items[at++];
    if (width > 1) {
      const id = findId(item as IdMap<V>, from, test);
      if (id !== undefined) return id;
    } else if (test(item as V)) return base + lowestBit(slots);
  }
  return undefined;
}

/** Returns the values in ascending order of id. */
export function values<V>(map: IdMap<V>): V[] {
  const found: V[] = [];
  collect(map, found);
  return found;
}

function collect<V>({ width, items }: IdMap<V>, found: V[]): void {
  for (let i = 0; i < items.length; i++) {
    if (width === 1) found.push(items[i] as V);
    else collect(items[i] as IdMap<V>, found);
  }
}

/** Not a slot if the node does not cover `id`. */
const slotOf = ({ base, width }: IdMap<unknown>, id: number): number =>
  width === 1 ? id - base : Math.floor((id - base) / width);

const isSlot = (slot: number): boolean => (slot & (SLOTS - 1)) === slot;

const isUsed = ({ slots }: IdMap<unknown>, slot: number): boolean =>
  isSlot(slot) && (slots & (1 << slot)) !== 0;

/** The index of a slot's item. */
const placeOf = ({ slots }: IdMap<unknown>, slot: number): number =>
  countBits(slots & ~(-1 << slot));

/** The bitmap of the used slots that cover `from` or greater ids. */
function slotsFrom(node: IdMap<unknown>, from: number): number {
  const slot = Math.ceil(slotOf(node, from));
  return slot <= 0 ? node.slots : slot < SLOTS ? node.slots & (-1 << slot) : 0;
}

const lowestBit = (bits: number): number => 31 - Math.clz32(bits & -bits);

function countBits(bits: number): number {
  const pairs = (bits - ((bits >>> 1) & 0x55555555)) | 0;
  const nibbles = (pairs & 0x33333333) + ((pairs >>> 2) & 0x33333333);
  return Math.imul((nibbles + (nibbles >>> 4)) & 0x0f0f0f0f, 0x01010101) >>> 24;
}

function leafOf<V>(id: number, value: V, owner: Owner): IdMap<V> {
  assert(id >= 0 && Number.isInteger(id), "an id is a whole number");
  const slot = id % SLOTS;
  return { size: 1, base: id - slot, width: 1, slots: 1 << slot, items: [value], owner };
}

/** The narrowest branch above two nodes that cover different ids. */
function branchOf<V>(low: IdMap<V>, high: IdMap<V>, owner: Owner): IdMap<V> {
  let width = SLOTS * Math.max(low.width, high.width);
  while (Math.floor(low.base / width / SLOTS) !== Math.floor(high.base / width / SLOTS))
    width *= SLOTS;
  const base = low.base - (low.base % (SLOTS * width));
  const slots = (1 << ((low.base - base) / width)) | (1 << ((high.base - base) / width));
  return { size: low.size + high.size, base, width, slots, items: [low, high], owner };
}

function setBelow<V>(node: IdMap<V>, id: number, value: V, owner: Owner): IdMap<V> {
  const { size, width, slots, items } = node;
  const slot = slotOf(node, id);
  if (!isSlot(slot)) {
    const leaf = leafOf(id, value, owner);
    return slot < 0 ? branchOf(leaf, node, owner) : branchOf(node, leaf, owner);
  }
  const at = placeOf(node, slot);
  if (!isUsed(node, slot)) {
    const item = width === 1 ? value : leafOf(id, value, owner);
    return withItems(node, size + 1, slots | (1 << slot), items.toSpliced(at, 0, item), owner);
  }
  if (width === 1) return withItem(node, size, at, value, owner);
  const others = size - (items[at] as IdMap<V>).size;
  const child = setBelow(items[at] as IdMap<V>, id, value, owner);
  return withItem(node, others + child.size, at, child, owner);
}

function removeBelow<V>(node: IdMap<V>, id: number, owner: Owner): IdMap<V> {
  const { size, width, slots, items } = node;
  const slot = slotOf(node, id);
  const at = placeOf(node, slot);
  if (width > 1) {
    const child = items[at] as IdMap<V>;
    if (child.size > 1) return withItem(node, size - 1, at, removeBelow(child, id, owner), owner);
    if (items.length === 2) return items[1 - at] as IdMap<V>;
  }
  if (size === 1) return empty();
  return withItems(node, size - 1, slots & ~(1 << slot), items.toSpliced(at, 1), owner);
}

const withItems = <V>(
  { base, width }: IdMap<V>,
  size: number,
  slots: number,
  items: Items<V>,
  owner: Owner,
): IdMap<V> => ({ size, base, width, slots, items, owner });

function withItem<V>(
  node: IdMap<V>,
  size: number,
  at: number,
  item: Items<V>[number],
  owner: Owner,
): IdMap<V> {
  const isOwned = owner !== undefined && node.owner === owner;
  const items = isOwned ? (node.items as Items<V>[number][]) : node.items.slice();
  items[at] = item;
  if (!isOwned) return withItems(node, size, node.slots, items, owner);
  (node as { size: number }).size = size;
  return node;
}
