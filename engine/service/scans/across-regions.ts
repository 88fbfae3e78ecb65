/** A raw scan of several regions, as follower reads of this store's replicas, one after another. */
import { EMPTY_KEY, type Key, keyAfter } from "../../base/bytes.ts";
import type { KvPair, RawScanRequest, RawScanResponse } from "../../protocol/gen/kvrpcpb.ts";
import { pairsBytes } from "../../protocol/sizes.ts";
import { storedKey, wireKey } from "../../raw/keys.ts";
import type { StoreState } from "../../store/index.ts";
import { replicaBefore } from "../../store/query.ts";
import type { Timers } from "../ports.ts";

/** A scan that has collected more asks no further region. */
const MAX_BYTES = 32 << 20;
/**
 * Together the pauses outlast a leader transfer or a split, but not the clients' timeout of 2 s.
 */
const PAUSES_MS = [10, 40, 150, 400, 800];

export interface PartPorts {
  readonly timers: Timers;
  state(): StoreState | undefined;
  /** Sends one request through admission. `answered` is not called if the client's call ends. */
  ask(request: RawScanRequest, answered: (response: RawScanResponse) => void): void;
  /** Ends the client's call with an error. */
  fail(cause: string): void;
}

interface Progress {
  /** What is left: its start key and its limit move. */
  readonly rest: RawScanRequest;
  readonly kvs: readonly KvPair[];
  readonly failures: number;
}

interface Part {
  readonly request: RawScanRequest;
  /** Where the next part starts. Undefined after the last. */
  readonly next: Key | undefined;
}

/** Calls `done` with all pairs of the request's range, up to its limit. */
export const scanAcrossRegions = (
  ports: PartPorts,
  request: RawScanRequest,
  done: (kvs: readonly KvPair[]) => void,
): void => scanRest(ports, { rest: request, kvs: [], failures: 0 }, done);

function scanRest(ports: PartPorts, at: Progress, done: (kvs: readonly KvPair[]) => void): void {
  const retry = (cause: string): void => {
    const pauseMs = PAUSES_MS[at.failures];
    if (pauseMs === undefined) ports.fail(cause);
    else
      ports.timers.set(pauseMs, () => scanRest(ports, { ...at, failures: at.failures + 1 }, done));
  };
  const state = ports.state();
  const part = state && firstPart(state, at.rest);
  if (part === undefined) return retry("this store has no replica of a region of the range");
  ports.ask(part.request, (response) => {
    const { regionError } = response;
    if (regionError !== undefined) {
      const isFinal = (regionError.serverIsBusy ?? regionError.raftEntryTooLarge) !== undefined;
      return isFinal ? ports.fail(regionError.message) : retry(regionError.message);
    }
    const kvs = [...at.kvs, ...response.kvs];
    const limit = at.rest.limit - response.kvs.length;
    if (part.next === undefined || limit <= 0) return done(kvs);
    if (pairsBytes(kvs, 0) > MAX_BYTES)
      return ports.fail("the reply is too large: lower the limit");
    scanRest(ports, { ...at, rest: { ...at.rest, startKey: part.next, limit }, kvs }, done);
  });
}

/** In reverse, the start key is the exclusive upper end. */
function firstPart(state: StoreState, rest: RawScanRequest): Part | undefined {
  const { startKey, endKey, reverse, context } = rest;
  const mode = state.config.region.raw;
  const stored = storedKey(mode, startKey);
  const above = reverse ? stored : keyAfter(stored);
  const replica = replicaBefore(state, above);
  if (replica === undefined || context === undefined) return undefined;
  const { region, peer } = replica;
  if (region.endKey !== EMPTY_KEY && region.endKey < above) return undefined;
  const border = wireKey(mode, reverse ? region.startKey : region.endKey);
  const isLast =
    border === EMPTY_KEY || (reverse ? border <= endKey : endKey !== EMPTY_KEY && border >= endKey);
  const own = {
    ...context,
    regionId: region.id,
    regionEpoch: region.regionEpoch,
    // The store still checks that the client has meant it.
    peer: { ...peer, storeId: context.peer?.storeId ?? 0 },
    replicaRead: true,
  };
  return { request: { ...rest, context: own }, next: isLast ? undefined : border };
}
