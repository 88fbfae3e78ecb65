/**
 * After a copy was put back over a database's files, its member may open the earlier state and its
 * store the later one. The member has then lost its last windows of timestamps, and reads would
 * miss commits. So the oracle is moved past the store's records. That precedes the store's start,
 * which removes the files that show the mixture.
 */
import { EMPTY_KEY } from "../../engine/base/bytes.ts";
import { allows } from "../../engine/base/features.ts";
import { composeTimestamp } from "../../engine/base/timestamp.ts";
import { catalogOf } from "../../engine/placement/index.ts";
import { RequestHeader, SyncMaxTSRequest, Timestamp } from "../../engine/protocol/gen/pdpb.ts";
import { LATER_STATE_USED } from "../../engine/storage/marker.ts";
import { inventoryPage, RECORDS_START, REPLICAS_START } from "../../engine/store/inventory.ts";
import { readClocks } from "../clock.ts";
import type { MemberHost } from "../node/member-host.ts";
import type { OpenedStore, StoreHost } from "../node/store-host.ts";

/** The physical time that timestamps must exceed; 0 unless the store uses a later state. */
export async function lostWindowMs({ state, tables, effects }: OpenedStore): Promise<number> {
  if (!effects.some((one) => one.type === "log" && one.message === LATER_STATE_USED)) return 0;
  let latestMs = 0;
  for (let position of [REPLICAS_START, RECORDS_START]) {
    while (position !== EMPTY_KEY) {
      const baseTs = composeTimestamp(latestMs, 0);
      const page = inventoryPage(state, tables, readClocks(), position, baseTs);
      if (page === undefined) return 0;
      latestMs = Math.max(latestMs, page.recordedMs);
      position = page.next;
      await new Promise((resolve) => setImmediate(resolve));
    }
  }
  return latestMs;
}

/** Moves the oracle past `physical`. The returned function tells whether that is durable. */
export function moveOracle({ driver, requests }: MemberHost, physical: number): () => boolean {
  if (physical === 0) return () => true;
  let isDurable = false;
  const request = SyncMaxTSRequest.make({
    header: RequestHeader.make({ clusterId: catalogOf(driver.state).clusterId ?? 0n }),
    maxTs: Timestamp.make({ physical }),
    allowFarAhead: true,
  });
  requests.ask("SyncMaxTS", request, {
    answered: () => void (isDurable = true),
    refused: () => undefined,
  });
  return () => isDurable;
}

/** The store's first heartbeat raises the safe point, which would end earlier transactions. */
export const hasReported = (member: MemberHost, { driver }: StoreHost): boolean =>
  driver.state.pd.marks.isReceived ||
  !allows(catalogOf(member.driver.state).level, "directory_marks");
