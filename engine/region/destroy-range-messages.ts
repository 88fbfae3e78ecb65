/**
 * The messages by which a store has the leaders of its regions execute an `UnsafeDestroyRange`.
 *
 *   destroy_range_request   [20, id, startKey, endKey, [[region, version], …]]
 *   destroy_range_response  [21, id, startKey, endKey, error]
 */
import type { Key } from "../base/bytes.ts";
import type { RegionId, Ticket } from "../base/ids.ts";
import { expectCount, expectKeyText, expectList, expectString, expectTuple } from "../base/wire.ts";

export const DESTROY_RANGE_REQUEST = 20;
export const DESTROY_RANGE_RESPONSE = 21;

/** Identifies a call. It includes the range, because ids start again when their store does. */
export interface DestroyRangeCall {
  readonly id: Ticket;
  readonly startKey: Key;
  readonly endKey: Key;
}

export interface RegionVersion {
  readonly region: RegionId;
  readonly version: number;
}

export interface DestroyRangeRequest extends DestroyRangeCall {
  readonly type: "destroy_range_request";
  readonly regions: readonly RegionVersion[];
}

export interface DestroyRangeResponse extends DestroyRangeCall {
  readonly type: "destroy_range_response";
  /** Empty if the deletion is applied in all regions. */
  readonly error: string;
}

export type DestroyRangeMessage = DestroyRangeRequest | DestroyRangeResponse;

export function destroyRangeToTuple(m: DestroyRangeMessage): readonly unknown[] {
  const call = [m.id, m.startKey, m.endKey];
  return m.type === "destroy_range_request"
    ? [DESTROY_RANGE_REQUEST, ...call, m.regions.map(({ region, version }) => [region, version])]
    : [DESTROY_RANGE_RESPONSE, ...call, m.error];
}

export function destroyRangeFromTuple(tuple: readonly unknown[]): DestroyRangeMessage {
  const call = {
    id: expectCount(tuple[1], "id") as Ticket,
    startKey: expectKeyText(tuple[2], "start key"),
    endKey: expectKeyText(tuple[3], "end key"),
  };
  if (tuple[0] === DESTROY_RANGE_RESPONSE)
    return { type: "destroy_range_response", ...call, error: expectString(tuple[4], "error") };
  const regions = expectList(tuple[4], regionVersion, "regions");
  return { type: "destroy_range_request", ...call, regions };
}

function regionVersion(value: unknown, what: string): RegionVersion {
  const [region, version] = expectTuple(value, 2, what);
  return {
    region: expectCount(region, "region") as RegionId,
    version: expectCount(version, "version"),
  };
}
