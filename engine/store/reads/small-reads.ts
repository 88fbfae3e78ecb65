/** Small reads do not wait for the memory or the turns of large ones (`pool.ts`). */
import type { ReadTask } from "./task.ts";

const MAX_KEYS = 64;
const MAX_PARTIAL_BYTES = 4 << 10;

/** A read is small if it asks for few keys, until its partial reply shows otherwise. */
export const isSmallRead = ({ call, bytes, isLarge }: ReadTask): boolean =>
  isLarge !== true && bytes <= MAX_PARTIAL_BYTES && mostKeysOf(call) <= MAX_KEYS;

function mostKeysOf({ method, request }: ReadTask["call"]): number {
  if (method === "KvScan" || method === "RawScan") return request.limit;
  if ("keys" in request) return request.keys.length;
  return "key" in request ? 1 : Infinity;
}
