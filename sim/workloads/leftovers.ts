/** What every auditor of transactions does: wait for things to work, and clear away locks. */
import { Backoff } from "../../client/core/calls/backoff.ts";
import type { Cluster } from "../../client/core/routing/cluster.ts";
import { ClientError } from "../../client/core/errors.ts";
import { keyFailure } from "../../client/core/locks/key-errors.ts";
import type { Ports } from "../../client/core/ports.ts";
import { LockResolver } from "../../client/core/locks/resolver.ts";
import type { LockInfo } from "../../engine/protocol/gen/kvrpcpb.ts";
import type { World } from "../kernel/world.ts";
import type { Audit } from "../liveness/phase.ts";
import { ALL_KEYS, backoffOf, sendToEach } from "./calls.ts";
import { failureOf } from "./library.ts";

const RETRY_MS = 500;
/** Locks that one request asks for. */
const LOCKS = 256;

/** Attempts something until it says that it worked. */
export async function untilItWorks(ports: Ports, attempt: () => Promise<boolean>): Promise<void> {
  while (!(await attempt())) await ports.clock.sleep(RETRY_MS, undefined);
}

/** Repeats what a client does until it does not fail, and gives the result. */
export async function untilItSucceeds<T>(ports: Ports, operation: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await operation();
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
    }
    await ports.clock.sleep(RETRY_MS, undefined);
  }
}

/**
 * Resolves all locks, again and again until there are none, and none can come: a prewrite of a
 * transaction that nobody has heard of may still be on its way.
 */
export async function clearLocks(
  world: World,
  ports: Ports,
  cluster: Cluster,
  audit: Audit,
): Promise<void> {
  await clearPresentLocks(ports, cluster, audit);
  const { heldUntilUs } = world.network;
  if (world.timeUs > heldUntilUs) return;
  audit.doing = "waits for delayed messages";
  await ports.clock.sleep((heldUntilUs - world.timeUs) / 1000 + RETRY_MS, undefined);
  await clearPresentLocks(ports, cluster, audit);
}

/** Resolves all locks that there are, again and again until there are none. */
export async function clearPresentLocks(
  ports: Ports,
  cluster: Cluster,
  audit: Audit,
): Promise<void> {
  const resolver = new LockResolver(cluster);
  await untilItWorks(ports, async () => {
    const backoff = backoffOf(cluster);
    let left: readonly LockInfo[] = [];
    const failure = await failureOf(
      (async (): Promise<void> => {
        left = await locksOf(cluster, backoff);
        const now = await cluster.placement.timestamp(backoff);
        await resolver.resolve(backoff, left, now);
      })(),
    );
    const held = left.map(({ key, lockVersion }) => `${key} by ${lockVersion}`).join(", ");
    audit.doing = `resolves locks: ${failure?.message ?? held}`;
    return failure === undefined && left.length === 0;
  });
}

/** All locks that there are now. */
export async function locksOf(cluster: Cluster, backoff: Backoff): Promise<readonly LockInfo[]> {
  const locks: LockInfo[] = [];
  const maxVersion = await cluster.placement.timestamp(backoff);
  for await (const page of sendToEach(cluster, backoff, ALL_KEYS, "KvScanLock", (subrange) => ({
    ...subrange,
    maxVersion,
    limit: LOCKS,
  }))) {
    if (page.error !== undefined) throw keyFailure(page.error);
    locks.push(...page.locks);
    if (page.locks.length >= LOCKS) break;
  }
  return locks;
}
