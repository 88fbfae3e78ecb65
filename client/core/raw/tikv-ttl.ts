/** Finds out whether a TiKV store of API V1 has `storage.enable-ttl`, which it does not tell PD. */
import type { Key } from "../../../engine/base/bytes.ts";
import { BatchGetRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { Backoff } from "../calls/backoff.ts";
import { isTikvWithTtl } from "../calls/error-texts.ts";
import { keyFailure } from "../locks/key-errors.ts";
import { type Cluster, REPEATABLE } from "../routing/cluster.ts";

/**
 * Asks the leader of `key` for a transactional read of no keys, which a store with the setting
 * refuses. `RawGetKeyTTL` is no test, because it ends the process of a store without the setting.
 */
export async function tikvHasTtl(cluster: Cluster, backoff: Backoff, key: Key): Promise<boolean> {
  const version = await cluster.placement.timestamp(backoff);
  for (;;) {
    const located = await cluster.locate(backoff, key);
    const sent = await cluster.sendTo(backoff, located, REPEATABLE, (context) => ({
      method: "KvBatchGet",
      request: BatchGetRequest.make({ context, version }),
    }));
    if (sent.type === "moved") continue;
    const error = sent.response.error ?? sent.response.pairs[0]?.error;
    if (error === undefined) return false;
    if (isTikvWithTtl(error.abort)) return true;
    throw keyFailure(error);
  }
}
