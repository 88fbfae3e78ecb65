/** The writes of a commit as mutations, and the sizes that decide how it is committed. */
import { EMPTY_BYTES, type Key } from "../../../engine/base/bytes.ts";
import { Assertion, Mutation, Op } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { Write } from "../writes/buffer.ts";

type Writes = readonly (readonly [Key, Write])[];

/** Asynchronous commit lists all keys in the primary's lock: not too many, not too long. */
const ASYNC_KEYS = 256;
const ASYNC_BYTES = 4096;
/** One phase is one entry of a region's log, which must not be too large. */
const ONE_PHASE_BYTES = 1 << 20;
/** The store serves nobody else while it checks the keys, and small ones would be too many. */
const ONE_PHASE_KEYS = 16_384;

export function isSmall(keys: readonly Key[]): boolean {
  if (keys.length > ASYNC_KEYS) return false;
  return keys.reduce((bytes, key) => bytes + key.length, 0) <= ASYNC_BYTES;
}

export const bytesOfWrites = (writes: Writes): number =>
  writes.reduce((bytes, write) => bytes + sizeOf(write), 0);

export const isOneRequest = (writes: Writes): boolean =>
  writes.length <= ONE_PHASE_KEYS && bytesOfWrites(writes) <= ONE_PHASE_BYTES;

export const sizeOf = ([key, write]: readonly [Key, Write]): number =>
  key.length + ("value" in write ? write.value.length : 0);

const OPS = { put: Op.Put, insert: Op.Insert } as const;
const EXPIRING_OPS = { put: Op.ExpiringPut, insert: Op.ExpiringInsert } as const;

export function mutationOf(key: Key, write: Write): Mutation {
  switch (write.type) {
    case "put":
    case "insert": {
      const { type, value, expiresAtMs } = write;
      const op = (expiresAtMs === 0 ? OPS : EXPIRING_OPS)[type];
      return Mutation.make({ op, key, value, expiresAtMs });
    }
    case "delete":
      return Mutation.make({ op: Op.Del, key, value: EMPTY_BYTES });
    case "absent":
      return Mutation.make({ op: Op.Del, key, value: EMPTY_BYTES, assertion: Assertion.NotExist });
    default:
      return Mutation.make({ op: Op.Lock, key, value: EMPTY_BYTES });
  }
}
