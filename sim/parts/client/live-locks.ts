/** Finds the locks that rightly hold GC back, in the simulator's own record of all locks. */
import type { Key } from "../../../engine/base/bytes.ts";
import { physicalOf } from "../../../engine/base/timestamp.ts";
import { decodeLock } from "../../../engine/mvcc/record/lock.ts";
import { archiveOf } from "../../checkers/version-archive.ts";
import { EPOCH_MS } from "../../clock/clock.ts";
import type { World } from "../../kernel/world.ts";

/** Whether a transaction whose primary key lacks `prefix` has a lock that has not expired. */
export function hasLiveLockOutside(world: World, prefix: Key): boolean {
  const nowMs = EPOCH_MS + world.timeUs / 1000;
  return [...archiveOf(world).heldLocks.values()].some(({ record }) => {
    const decoded = decodeLock(record);
    if (!decoded.ok || decoded.lock.primary.startsWith(prefix)) return false;
    return physicalOf(decoded.lock.startTs) + decoded.lock.ttlMs > nowMs;
  });
}
