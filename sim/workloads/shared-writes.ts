/** Raw writes that share their requests, as they do behind hundreds of others. */
import { keyOf } from "../../client/core/bytes.ts";
import { Backoff } from "../../client/core/calls/backoff.ts";
import { Ending, whenAborted } from "../../client/core/calls/signals.ts";
import { MAX_SINGLE_WRITES } from "../../client/core/raw/shared-writes.ts";
import type { Cluster } from "../../client/core/routing/cluster.ts";
import { TIMEOUT } from "./library.ts";

/**
 * Runs `work` while the region of `key` has no permit for a single write. So many real writes would
 * take most of a run's time.
 */
export async function whileCrowded<T>(
  cluster: Cluster,
  key: string,
  work: () => Promise<T>,
): Promise<T> {
  const { ports, fencing } = cluster;
  const backoff = new Backoff(ports, TIMEOUT.timeoutMs, undefined);
  const { id } = (await cluster.locate(backoff, keyOf(key))).route.region;
  const done = new Ending();
  while (fencing.inProgress(id) < MAX_SINGLE_WRITES)
    void fencing.once((write) => fencing.admit(backoff, write, id) ?? whenAborted(done));
  return work().finally(() => done.abort());
}
