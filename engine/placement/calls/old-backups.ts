/**
 * Refuses the backup command of release 0.3.0 once a store has seen values that expire: it would
 * save them without their expiry. Its scans equal those of any client, so no store can refuse it.
 * But before it copies a key, it counts the etcd keys in a range that no later release asks for.
 */
import { OLD_BACKUP } from "../../mvcc/expiry.ts";
import { FAILED_PRECONDITION } from "../../protocol/status.ts";
import type { Catalog } from "../catalog/catalog.ts";
import type { PlacementCall } from "../types.ts";
import { type Answer, refuse } from "../answer.ts";

export function refuseOldBackup({ stores }: Catalog, call: PlacementCall): Answer | undefined {
  if (call.method !== "Range") return undefined;
  const { key, rangeEnd, countOnly } = call.request;
  const isOld = countOnly && key === "/tidb0" && rangeEnd === "resource_group/settings/";
  return isOld && stores.some(({ hasExpiry }) => hasExpiry)
    ? refuse(FAILED_PRECONDITION, OLD_BACKUP)
    : undefined;
}
