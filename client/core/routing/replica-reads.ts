/** Sends a read to a replica that the caller's options and the stores' health allow. */
import { assert } from "../../../engine/base/assert.ts";
import type { Error as RegionError } from "../../../engine/protocol/gen/errorpb.ts";
import type { Context } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall, TikvReply } from "../../../engine/protocol/services.ts";
import type { Backoff } from "../calls/backoff.ts";
import { finalFailure, MessageTooLarge, tooLargeFailure } from "../calls/call-errors.ts";
import { causedBy, ClientError } from "../errors.ts";
import type { Placement } from "../pd/placement.ts";
import type { Ports } from "../ports.ts";
import type { PeerRefresh } from "./peer-refresh.ts";
import { nearestReader, type ReadFrom, readerOf } from "./reading.ts";
import type { RegionCache, Route } from "./regions.ts";
import type { SendOptions } from "./send-options.ts";
import type { StoreCache } from "./stores.ts";
import type { KeyFormat } from "../keyspaces/key-format.ts";
import { REPLICA_READ_MS, type StoreHealth } from "./store-health.ts";
import type { Peer } from "../../../engine/protocol/gen/metapb.ts";
import { leaveWrongStore } from "../calls/wrong-node.ts";

/** A replica read that has waited this long has used up its time. Timers may fire early. */
const FULL_WAIT_MS = REPLICA_READ_MS - 10;

interface Routing {
  readonly ports: Ports;
  readonly placement: Placement;
  readonly keys: KeyFormat;
  readonly regions: RegionCache;
  readonly stores: StoreCache;
  readonly health: StoreHealth;
  readonly peerRefresh: PeerRefresh;
}

interface ReplicaRead {
  readonly route: Route;
  readonly readFrom: ReadFrom;
  readonly options: SendOptions;
  readonly contextAt: (peer: Peer) => Promise<Context>;
  readonly make: (context: Context) => TikvCall;
}

/** Tries a replica read or a stale read once. Undefined if the caller should ask the leader. */
export async function readAtReplica(
  { ports, placement, keys, regions, stores, health, peerRefresh }: Routing,
  backoff: Backoff,
  { route, readFrom, options, contextAt, make }: ReplicaRead,
): Promise<TikvReply["response"] | undefined> {
  const { labels, stale } = readFrom;
  const { random, clock } = ports;
  if (readFrom.replica !== "leader") peerRefresh.noteRead(route);
  const healthy = route.region.peers.filter((one) => health.servesReads(route, one, stale));
  const near = labels && (await stores.matching(backoff, healthy, labels));
  const peer =
    near === undefined
      ? readerOf(healthy, route.peer, readFrom, random)
      : nearestReader(near, route.peer, readFrom, random);
  if (peer === undefined || !healthy.some(({ id }) => id === peer.id)) return undefined;
  const address = await stores.addressOf(backoff, peer.storeId);
  if (address === undefined) return undefined;
  const context = await contextAt(peer);
  const call = keys.call(make, {
    ...context,
    staleRead: stale,
    replicaRead: !stale && peer.id !== route.peer.id,
  });
  placement.checkTimestamp(call);
  const { signal } = backoff;
  const sentMs = clock.nowMs();
  const timeoutMs = backoff.timeoutMs(Math.min(options.timeoutMs, REPLICA_READ_MS));
  const answering = ports.transport.tikv(address, call, { timeoutMs, signal });
  const answer = await health.countCall(peer.storeId, answering);
  leaveWrongStore(ports.transport, address, answer);
  if (!answer.ok) {
    const final = finalFailure(answer);
    if (final instanceof MessageTooLarge) throw final;
    const waitedMs = clock.nowMs() - sentMs;
    if (backoff.isAbandoned || waitedMs >= FULL_WAIT_MS)
      health.noteAbandonedRead(route, peer, stale, waitedMs);
    else health.noteFailedRead(peer.storeId);
    if (answer.reason === "cancelled")
      throw causedBy(signal, new ClientError("cancelled", "cancelled"));
    backoff.noteFailure(`store ${peer.storeId}: ${answer.message}`);
    return undefined;
  }
  health.noteRead(peer.storeId, clock.nowMs() - sentMs);
  assert(answer.reply.method === call.method, "an answer is to the call that was made");
  const response = keys.response(answer.reply);
  const { regionError } = response as { readonly regionError?: RegionError | undefined };
  if (regionError?.raftEntryTooLarge !== undefined) throw tooLargeFailure(regionError.message);
  // The nearby replica has moved away: without a new route every read would try it first.
  if (near !== undefined && regionError?.regionNotFound !== undefined) regions.forget(route);
  return regionError === undefined ? response : undefined;
}
