/**
 * Splitting a region, on a client's call or because of its size (`checker.ts`): the placement
 * driver gives the new ids, then the leader proposes.
 */
import { EMPTY_KEY, type Key } from "../../base/bytes.ts";
import { encodeMemcomparable, ceilMemcomparable } from "../../base/memcomparable.ts";
import type { Ticket } from "../../base/ids.ts";
import { type SplitRegionRequest, SplitRegionResponse } from "../../protocol/gen/kvrpcpb.ts";
import { type AskBatchSplitResponse, AskBatchSplitRequest } from "../../protocol/gen/pdpb.ts";
import { isLeader } from "../../raft/query.ts";
import { encodeEntry } from "../../region/command.ts";
import { containsKey, epochOf } from "../../region/descriptor.ts";
import { drive } from "../../region/drive.ts";
import {
  epochNotMatch,
  keyNotInRegion,
  noSplitKey,
  notLeader,
  type RegionError,
  regionErrorReply,
  serverIsBusy,
} from "../../region/errors.ts";
import { type Replica, regionId } from "../../region/replica.ts";
import { splitKeys } from "../../region/split.ts";
import { reply } from "../../region/turn.ts";
import { header } from "../pd/header.ts";
import type { Purpose } from "../pd/state.ts";
import { callPd, isPdCallPending } from "../pd/calls.ts";
import { bordersFor } from "../../region/borders.ts";
import { storedKey } from "../../raw/keys.ts";
import type { SplitTurn } from "./turn.ts";
import { assert } from "../../base/assert.ts";

type SplitPurpose = Extract<Purpose, { type: "split" }>;

export function onSplitCall(
  turn: SplitTurn,
  replica: Replica,
  ticket: Ticket,
  request: SplitRegionRequest,
): void {
  if (request.splitKeys.length === 0 && request.splitKey === EMPTY_KEY) {
    failSplit(turn, ticket, noSplitKey());
    return;
  }
  const named = request.splitKeys.length > 0 ? request.splitKeys : [request.splitKey];
  const wanted = request.isRawKv
    ? named.map((key) => storedKey(turn.regionConfig.raw, key))
    : named.map(encodeMemcomparable);
  const stray = wanted.find((key) => !containsKey(replica.region, key));
  if (stray !== undefined) {
    failSplit(turn, ticket, keyNotInRegion(stray, replica.region));
    return;
  }
  // A client that names a raw key gets exactly that boundary, as from TiKV.
  const keys = splitKeys(replica.region, wanted);
  if (keys.length === 0) {
    const response = SplitRegionResponse.make({ regions: [replica.region] });
    reply(turn, ticket, { method: "SplitRegion", response });
    return;
  }
  askForIds(turn, replica, ticket, keys, true);
}

/**
 * Begins a split at `wanted`; `ticket` is that of the call, if there is one.
 */
export function askForIds(
  turn: SplitTurn,
  replica: Replica,
  ticket: Ticket | undefined,
  wanted: readonly Key[],
  isExact = false,
): void {
  // Clients of API version 2 decode every boundary.
  const valid =
    turn.regionConfig.raw.apiV2 === true
      ? splitKeys(replica.region, wanted).map(ceilMemcomparable)
      : wanted;
  const keys = isExact ? splitKeys(replica.region, valid) : splitKeysIn(turn, replica, valid);
  if (keys.length === 0) return;
  assert(
    keys.every((key) => containsKey(replica.region, key)),
    "split keys lie in their region",
  );
  const { version, confVer } = epochOf(replica.region);
  callPd(
    turn,
    { type: "split", region: regionId(replica), ticket, keys, version, confVer },
    {
      method: "AskBatchSplit",
      request: AskBatchSplitRequest.make({
        header: header(turn),
        region: replica.region,
        splitCount: keys.length,
      }),
    },
  );
}

/** The new boundaries of a split at `wanted`. */
function splitKeysIn(turn: SplitTurn, { region }: Replica, wanted: readonly Key[]): readonly Key[] {
  const keys = splitKeys(region, wanted);
  return keepsRawSplitKeys(turn) ? keys : splitKeys(region, keys.flatMap(bordersFor));
}

/** With API version 1, a store with TTL has no transactions. */
export const keepsRawSplitKeys = ({ storeConfig, regionConfig }: SplitTurn): boolean =>
  regionConfig.raw.apiV2 !== true &&
  (storeConfig.split.rawBorders === true || regionConfig.raw.ttlEnabled);

/** `response` is undefined if the call failed. */
export function onSplitIds(
  turn: SplitTurn,
  purpose: SplitPurpose,
  response: AskBatchSplitResponse | undefined,
): void {
  const { ticket, keys } = purpose;
  if (response === undefined || response.ids.length !== keys.length) {
    failSplit(turn, ticket, serverIsBusy("PD did not allocate ids for the split", 500));
    return;
  }
  const replica = turn.replicas.get(purpose.region);
  if (replica === undefined || !isLeader(replica.raft)) {
    failSplit(turn, ticket, notLeader(purpose.region, undefined));
    return;
  }
  const { version, confVer } = epochOf(replica.region);
  if (version !== purpose.version || confVer !== purpose.confVer) {
    failSplit(turn, ticket, epochNotMatch([replica.region]));
    return;
  }
  const children = keys.map((key, i) => {
    const ids = response.ids[i];
    return { key, region: ids?.newRegionId ?? 0, peers: ids?.newPeerIds ?? [] };
  });
  if (children.some(({ peers }) => peers.length !== replica.region.peers.length)) {
    failSplit(turn, ticket, serverIsBusy("ids for a split do not match the region's peers", 500));
    return;
  }
  const data = encodeEntry({ type: "split", version, confVer, children }, turn.wire);
  const calls =
    ticket === undefined ? [] : [{ ticket, method: "SplitRegion", commands: 0 } as const];
  drive(turn, replica, { type: "propose", commands: [data] }, [{ data, callers: calls }]);
}

/** True if a split may be in progress. A proposal without a client may be one. */
export const isSplitting = (turn: SplitTurn, replica: Replica): boolean =>
  isPdCallPending(turn, { type: "split", region: regionId(replica) }) ||
  replica.pending.some(({ callers }) => callers.every(({ method }) => method === "SplitRegion"));

function failSplit(turn: SplitTurn, ticket: Ticket | undefined, error: RegionError): void {
  if (ticket !== undefined) reply(turn, ticket, regionErrorReply("SplitRegion", error));
}
