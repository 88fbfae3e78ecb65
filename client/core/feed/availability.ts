/**
 * Below feature level 3 a range deletion leaves no gap. It removes all versions, so a snapshot that
 * is read once the stores serve the change feed reflects every such deletion.
 */
import { Backoff, TIMEOUT_MS } from "../calls/backoff.ts";
import type { Cluster } from "../routing/cluster.ts";
import { type FeedOptions, followChanges } from "./consumer.ts";

/** Call before reading a snapshot that the feed will continue. It fails as the feed would. */
export async function awaitChangeFeed(
  cluster: Cluster,
  options: Omit<FeedOptions, "isLog" | "link">,
  backoff: Backoff = new Backoff(cluster.ports, options.timeoutMs ?? TIMEOUT_MS, options.signal),
): Promise<void> {
  if (await cluster.placement.allows(backoff, "change_feed")) return;
  // TiKV's PD names no level, so the stores are asked. With `isLog`, no large commit ends the wait.
  for await (const event of followChanges(cluster, { ...options, isLog: true }))
    if (event.type === "resolved") return;
}
