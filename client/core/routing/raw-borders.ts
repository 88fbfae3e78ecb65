/**
 * TiKV splits raw data at raw keys, which are no encoded user keys. A client rounds such a border
 * up, so the end of the region's last page lies beyond the region. Rutile's stores clip that scan,
 * and TiKV refuses it.
 */
import { EMPTY_KEY, type Key } from "../../../engine/base/bytes.ts";
import type { Backoff } from "../calls/backoff.ts";
import { type Cluster, LAST_KEY, type Located } from "./cluster.ts";

/** A quick test before `isOnTikv`. */
export const endsAtRawKey = ({ keys, stores }: Cluster, { route, end }: Located): boolean =>
  end !== EMPTY_KEY && !stores.areRutile && keys.regionKey(end) > route.region.endKey;

export async function isOnTikv(
  { stores }: Cluster,
  backoff: Backoff,
  { route }: Located,
): Promise<boolean> {
  if (!stores.areTikv) await stores.addressOf(backoff, route.peer.storeId);
  return !stores.areRutile;
}

/** No key that a store accepts lies between the result and `key`, which must not be empty. */
export function keyBefore(key: Key): Key {
  const [head, last] = [key.slice(0, -1), key.charCodeAt(key.length - 1)];
  if (last === 0) return head as Key;
  return (head + String.fromCharCode(last - 1) + LAST_KEY.slice(key.length)) as Key;
}
