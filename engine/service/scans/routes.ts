/**
 * Where the region ended that a request names. A client that keeps an old route continues its scan
 * at that key, which its request does not contain.
 */
import { EMPTY_KEY, type Key } from "../../base/bytes.ts";
import * as idMap from "../../base/id-map.ts";
import type { Context } from "../../protocol/gen/kvrpcpb.ts";
import { isLeader } from "../../raft/query.ts";
import { wireKey } from "../../raw/keys.ts";
import { isTopBorder } from "../../region/borders.ts";
import { epochOf, isInitialized } from "../../region/descriptor.ts";
import type { Replica, StoreState } from "../../store/index.ts";
import { STAND_IN_ID } from "../safe-lookups/stand-in.ts";

/** Beyond this the oldest route is forgotten. It returns if it is used while it is current. */
const MAX_ROUTES = 16_384;

export class Routes {
  /** By region id and version, which together determine a range. */
  readonly #ends = new Map<string, Key>();

  /** Remembers the route if it is current. Undefined if it is neither current nor remembered. */
  endOf(state: StoreState | undefined, context: Context | undefined): Key | undefined {
    if (context?.regionId === STAND_IN_ID) return EMPTY_KEY;
    const name = `${context?.regionId}/${context?.regionEpoch?.version}`;
    const known = this.#ends.get(name);
    if (known !== undefined || state === undefined) return known;
    const replica = replicaNamedBy(state, context) ?? topRegionAfter(state, context);
    if (replica === undefined) return undefined;
    if (this.#ends.size >= MAX_ROUTES) this.#ends.delete(this.#ends.keys().next().value!);
    const end = wireKey(state.config.region.raw, replica.region.endKey);
    this.#ends.set(name, end);
    return end;
  }
}

/** Whether the route names a current region and its leader. */
export function isCurrent(state: StoreState | undefined, context: Context | undefined): boolean {
  const replica = state && replicaNamedBy(state, context);
  return replica !== undefined && isLeader(replica.raft);
}

/** Where the route's region starts; undefined unless the route has the region's current range. */
export function startOf(
  state: StoreState | undefined,
  context: Context | undefined,
): Key | undefined {
  const replica = state && replicaNamedBy(state, context);
  return replica && wireKey(state.config.region.raw, replica.region.startKey);
}

/**
 * The top region, if the route is from just before its split. It keeps the id and the end of that
 * route, so the split costs no client its scans, even after the store has restarted.
 */
function topRegionAfter(state: StoreState, context: Context | undefined): Replica | undefined {
  const replica = idMap.get(state.replicas.byId, context?.regionId ?? 0);
  if (replica === undefined || !isTopBorder(replica.region.startKey)) return undefined;
  return epochOf(replica.region).version - 1 === context?.regionEpoch?.version
    ? replica
    : undefined;
}

function replicaNamedBy(state: StoreState, context: Context | undefined): Replica | undefined {
  const replica = idMap.get(state.replicas.byId, context?.regionId ?? 0);
  if (replica === undefined || !isInitialized(replica.region)) return undefined;
  return epochOf(replica.region).version === context?.regionEpoch?.version ? replica : undefined;
}
