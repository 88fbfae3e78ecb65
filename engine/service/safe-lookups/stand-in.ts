/**
 * The stand-in: a store that is only a port of PD, and that refuses calls. A route to it turns
 * a failed lookup, which some clients ignore, into a failed call, which they repeat with a new
 * lookup and finally report.
 */
import { Error as RegionError } from "../../protocol/gen/errorpb.ts";
import { Peer, Region, RegionEpoch, type Store } from "../../protocol/gen/metapb.ts";
import { GetRegionResponse, GetStoreResponse, ResponseHeader } from "../../protocol/gen/pdpb.ts";
import { isDecodable } from "../../region/borders.ts";

/** The id of the stand-in's store and region. PD counts ids up from 1, and never gets so far. */
export const STAND_IN_ID: number = 2 ** 52;

/** Why there is no route. A call waits before it fails if the cause may pass by itself. */
const CAUSES = {
  noLeader: { waits: true, text: "PD has no leader that answers" },
  noRegion: { waits: true, text: "no store has reported a region for this key" },
  notBootstrapped: { waits: true, text: "the cluster is not bootstrapped: start a store" },
  storeDown: {
    waits: true,
    text: "PD cannot connect to the store of the region's leader. If that store runs, check its advertise-addr. If only clients can reach that address, set pd-server.reaches-stores = false",
  },
  otherCluster: { waits: false, text: "PD now belongs to another cluster: connect again" },
  denied: {
    waits: false,
    text: "permission denied: the certificate has no user. Add one with rutile ctl user add",
  },
  rawBorder: {
    waits: false,
    text: "the region has a raw key as its boundary, which a transactional client cannot decode",
  },
  unknownStore: { waits: false, text: "PD does not know the store that this call is for" },
} as const;

export type Cause = keyof typeof CAUSES;

const CAUSE_NAMES = Object.keys(CAUSES) as readonly Cause[];

/**
 * A client's cache breaks if one id and epoch stand for several ranges. So a route has either a
 * real region or this one.
 */
const ALL_KEYS = Region.make({ id: STAND_IN_ID, regionEpoch: RegionEpoch.make() });

export const hasRawBorder = ({ startKey, endKey }: Region): boolean =>
  !isDecodable(startKey) || !isDecodable(endKey);

/** The peer's id encodes the cause, because the client sends the peer along with its call. */
export function standInRoute(cause: Cause, region?: Region): GetRegionResponse {
  return GetRegionResponse.make({
    header: ResponseHeader.make(),
    region: region === undefined || hasRawBorder(region) ? ALL_KEYS : region,
    leader: Peer.make({ id: CAUSE_NAMES.indexOf(cause) + 1, storeId: STAND_IN_ID }),
  });
}

export const storeReply = (store: Store): GetStoreResponse =>
  GetStoreResponse.make({ header: ResponseHeader.make(), store });

export function causeIn(peer: Peer | undefined): Cause {
  const named = peer?.storeId === STAND_IN_ID ? CAUSE_NAMES[peer.id - 1] : undefined;
  return named ?? "unknownStore";
}

export const waitsFor = (cause: Cause): boolean => CAUSES[cause].waits;

/** The error has only a message, so that the client drops the route, pauses, and tries again. */
export const errorOf = (cause: Cause): RegionError =>
  RegionError.make({ message: CAUSES[cause].text });
