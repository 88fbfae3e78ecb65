/**
 * Which keys have had a read that left out stored fields. A write of such a key looks at the value
 * that it replaces, to carry those fields over. Any other write needs no read.
 *
 * The keys are bits of a hash table, so their number has no limit. A key that shares a bit with
 * another one costs its write a read.
 */
import { type Key, keyFromBytes } from "../../../engine/base/bytes.ts";
import { simulatedHost } from "../override.ts";

const BITS = 1 << 23;
/** The values that a transaction remembers, so that its writes need not read them again. */
const MAX_REMEMBERED = 1024;

const REAL_PROCESS = {};
/** By process, because a simulation must not depend on the reads of an earlier run. */
const tables = new WeakMap<object, Uint8Array>();
/** Lets the writes of most programs skip the tables. */
let isAnyKeyNoted = false;

/** By transaction. Undefined stands for a key that it has deleted. */
const remembered = new WeakMap<object, Map<Key, Uint8Array | undefined>>();

const thisProcess = (): object => simulatedHost()?.ports ?? REAL_PROCESS;

/** FNV-1a. */
function bitOf(key: Key): number {
  let hash = 0x811c9dc5;
  for (let i = 0; i < key.length; i++) hash = Math.imul(hash ^ key.charCodeAt(i), 0x01000193);
  return (hash ^ (hash >>> 23)) & (BITS - 1);
}

export function notePartialRead(key: Key): void {
  const process = thisProcess();
  if (!tables.has(process)) tables.set(process, new Uint8Array(BITS / 8));
  const bit = bitOf(key);
  tables.get(process)![bit >>> 3]! |= 1 << (bit & 7);
  isAnyKeyNoted = true;
}

export function hadPartialRead(key: Key | Uint8Array): boolean {
  const table = isAnyKeyNoted ? tables.get(thisProcess()) : undefined;
  if (table === undefined) return false;
  const bit = bitOf(typeof key === "string" ? key : keyFromBytes(key));
  return (table[bit >>> 3]! & (1 << (bit & 7))) !== 0;
}

/** Notes what a key now holds in `target`, if that is a transaction. */
export function remember(target: object, key: Key, bytes: Uint8Array | undefined): void {
  if (!("commit" in target)) return;
  const values = remembered.get(target) ?? new Map<Key, Uint8Array | undefined>();
  if (values.size === MAX_REMEMBERED) values.clear();
  remembered.set(target, values.set(key, bytes));
}

/** Undefined if the transaction must read the key. */
export function recall(
  target: object,
  key: Key,
): { readonly bytes: Uint8Array | undefined } | undefined {
  const values = remembered.get(target);
  return values?.has(key) === true ? { bytes: values.get(key) } : undefined;
}

export const forgetAll = (target: object): void => void remembered.delete(target);
