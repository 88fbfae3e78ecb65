/** Splits that the simulator itself requests, at a moment of its choice. */
import { inRange, type Key } from "../../engine/base/bytes.ts";
import type { Ticket } from "../../engine/base/ids.ts";
import { SplitRegionRequest } from "../../engine/protocol/gen/kvrpcpb.ts";
import type { Replica } from "../../engine/region/replica.ts";
import { giveStore } from "../kernel/inbox.ts";
import type { StoreMachine, World } from "../kernel/world.ts";
import { encodeKey } from "../../engine/mvcc/keys.ts";
import { contextOf, replicasOf } from "./replicas.ts";
import { clientState } from "./client-state.ts";
import type { TikvCall } from "../../engine/protocol/services.ts";

/** A region that the store leads; the one that holds `storedKey`, if that is given. */
export const ledBy = (store: StoreMachine, storedKey: Key | undefined): Replica | undefined =>
  replicasOf(store).find(
    ({ raft, region }) =>
      raft.role === "leader" &&
      (storedKey === undefined || inRange(storedKey, region.startKey, region.endKey)),
  );

export function requestSplit(
  world: World,
  store: StoreMachine,
  { region, peer }: Replica,
  splitKeys: readonly Key[],
  isRawKv: boolean,
): void {
  const context = contextOf(region, peer);
  const request = SplitRegionRequest.make({ context, splitKeys, isRawKv });
  requestDirectly(world, store, { method: "SplitRegion", request });
}

/** The request bypasses the network, and its reply is dropped. */
export function requestDirectly(world: World, store: StoreMachine, call: TikvCall): void {
  giveStore(world, store, { type: "request", ticket: store.nextTicket++ as Ticket, call });
}

export const storedKey = (world: World, key: Key): Key =>
  clientState(world).splitKeys?.isRaw === true ? key : encodeKey(key);

/** False unless the store leads the region of `key`, which is one of the workload's. */
export function splitIfLeader(world: World, store: StoreMachine, key: Key): boolean {
  const replica = ledBy(store, storedKey(world, key));
  if (replica)
    requestSplit(world, store, replica, [key], clientState(world).splitKeys?.isRaw === true);
  return replica !== undefined;
}
