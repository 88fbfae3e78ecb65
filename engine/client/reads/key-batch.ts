/** The argument and the result of `batchGet`. */
import type { Key } from "../../base/bytes.ts";
import { listOf } from "../arguments.ts";
import { type BytesLike, checkKeySize, type KeyValue, type Pair, userPair } from "../bytes.ts";

/** For this argument, `batchGet` returns its map of pairs. Only `batchGetKeys` passes it. */
export class KeyBatch {
  readonly keys: readonly Key[];

  constructor(keys: readonly Key[]) {
    this.keys = keys;
  }
}

export function uniqueKeys(
  given: readonly BytesLike[] | KeyBatch,
  keyOf: (key: BytesLike) => Key,
): readonly Key[] {
  if (!(given instanceof KeyBatch)) return [...new Set(listOf("keys", given).map(keyOf))];
  for (const key of given.keys) checkKeySize(key.length);
  return [...new Set(given.keys)];
}

export const resultFor = (
  given: readonly BytesLike[] | KeyBatch,
  found: ReadonlyMap<Key, Pair>,
): readonly KeyValue[] =>
  given instanceof KeyBatch ? (found as never) : [...found.values()].map(userPair);
