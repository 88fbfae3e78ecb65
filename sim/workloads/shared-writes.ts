/** Raw writes that share their requests, as they do behind hundreds of others. */
import { keyOf } from "../../engine/client/bytes.ts";
import { Backoff } from "../../engine/client/calls/backoff.ts";
import { Ending, whenAborted } from "../../engine/client/calls/signals.ts";
import { MAX_SINGLE_WRITES } from "../../engine/client/raw/shared-writes.ts";
import type { Cluster } from "../../engine/client/routing/cluster.ts";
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
