/** Moving the oracle ahead shortens the life of every value that expires, in all keyspaces. */
import { EMPTY_KEY, type Key } from "../../engine/base/bytes.ts";
import { physicalOf, type Timestamp } from "../../engine/base/timestamp.ts";
import type { Cluster } from "../../client/core/routing/cluster.ts";
import { ClientError } from "../../client/core/errors.ts";
import type { Page } from "../../client/core/routing/paging.ts";
import { ReplySizer } from "../../client/core/routing/reply-size.ts";
import { LockResolver } from "../../client/core/locks/resolver.ts";
import { Snapshot } from "../../client/core/reads/snapshot.ts";
import { quoted } from "./entries.ts";
import { clusterInfo, keyspacesOf } from "./pd-calls.ts";
import { backoffOf, type Calling } from "./ports.ts";

/** Values keep their life to within this anyway. */
const TOLERANCE_MS = 1000;
const PAGE_KEYS = 2048;

/**
 * What is lost if the oracle is moved to `toMs`; undefined for nothing. If that is ahead, it scans
 * the cluster's keys up to the first one that expires.
 */
export async function earlyExpiry(run: Calling, toMs: number): Promise<string | undefined> {
  const cluster = run.connect("transactional", undefined);
  const now = await cluster.placement.timestamp(backoffOf(run, cluster));
  if (toMs - physicalOf(now) <= TOLERANCE_MS) return undefined;
  const { apiVersion, hasExpiry } = await clusterInfo(run, cluster);
  if (!hasExpiry) return undefined;
  const seconds = Math.ceil((toMs - physicalOf(now)) / 1000);
  const loss = `the cluster's time would move ${seconds} s ahead, so values would expire that much too early`;
  try {
    for await (const { name: keyspace } of apiVersion === 2
      ? keyspacesOf(run)
      : [{ name: undefined }]) {
      const key = await firstExpiring(run, run.connect("transactional", keyspace), now);
      if (key === undefined) continue;
      return `${loss}, such as key ${quoted(key)}${keyspace === undefined ? "" : ` of keyspace ${keyspace}`}`;
    }
    return undefined;
  } catch (error) {
    if (!(error instanceof ClientError) || error.reason === "cancelled") throw error;
    return `${loss}, and the search for such values failed: ${error.message}`;
  }
}

async function firstExpiring(
  run: Calling,
  cluster: Cluster,
  at: Timestamp,
): Promise<Key | undefined> {
  const snapshot = new Snapshot(cluster, new LockResolver(cluster), at, {});
  const common = {
    end: EMPTY_KEY,
    limit: PAGE_KEYS,
    reverse: false,
    keysOnly: true,
    sizer: new ReplySizer(),
  };
  for (let start: Key | undefined = EMPTY_KEY; start !== undefined;) {
    const { pairs, next }: Page = await snapshot.page(backoffOf(run, cluster), {
      ...common,
      start,
    });
    const found = pairs.find(({ expiresAtMs }) => expiresAtMs !== 0);
    if (found !== undefined) return found.key;
    start = next;
  }
  return undefined;
}
