/**
 * Resolves the addresses of stores through PD, and caches each until a connection fails.
 */
import { GetStoreRequest, RequestHeader } from "../../engine/protocol/gen/pdpb.ts";
import { parseAddress } from "../../runtime/network/address.ts";
import type { Address } from "../../runtime/network/address.ts";
import type { PlacementClient } from "./placement-client.ts";

export interface StoreDirectory {
  find(id: number): Promise<Address | undefined>;
  /** Drops a cached address after a failed connection. */
  forget(id: number): void;
}

/** `cluster` is called for each lookup, because a new store learns it only after its start. */
export function createStoreDirectory(
  placement: PlacementClient,
  cluster: () => bigint,
): StoreDirectory {
  const known = new Map<number, Address>();
  return {
    async find(id) {
      const remembered = known.get(id);
      if (remembered !== undefined) return remembered;
      const answer = await placement.ask({
        method: "GetStore",
        request: GetStoreRequest.make({
          header: RequestHeader.make({ clusterId: cluster() }),
          storeId: id,
        }),
      });
      if (!answer.ok || answer.reply.method !== "GetStore") return undefined;
      const address = parseAddress(answer.reply.response.store?.address ?? "");
      if (address !== undefined) known.set(id, address);
      return address;
    },
    forget: (id) => void known.delete(id),
  };
}
