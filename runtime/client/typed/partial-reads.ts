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

const REAL_PROCESS = {};
/** By process, because a simulation must not depend on the reads of an earlier run. */
const tables = new WeakMap<object, Uint8Array>();
/** Lets the writes of most programs skip the tables. */
let isAnyKeyNoted = false;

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
