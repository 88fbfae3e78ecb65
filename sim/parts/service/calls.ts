/** Draws calls to a store, each with the right that the manual demands for it. */
import { EMPTY_KEY, inRange, type Key } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import { APIVersion, Context, KvPair, Mutation } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { Peer } from "../../../engine/protocol/gen/metapb.ts";
import { TIKV_SERVICE, type TikvCall } from "../../../engine/protocol/services.ts";
import { below, pick, type Random } from "../../base/random.ts";
import { keysOf, type Need } from "./grants.ts";

/** A client's call, and what has become of it. */
export interface Asked {
  readonly id: number;
  readonly call: TikvCall;
  readonly need: Need;
  readonly isWrite: boolean;
  /** The model's verdicts whenever it has arrived. */
  wasAllowed: boolean;
  wasDenied: boolean;
  /** The keys whose locks its user could resolve when it arrived, if it names none. */
  resolvable: readonly Key[];
  /** How often the store has taken it without refusing it. */
  runs: number;
}

const TABLE = [
  ["read", "key", "KvGet KvGet MvccGetByKey RawGet RawGetKeyTTL"],
  ["read", "keys", "KvBatchGet KvBufferBatchGet RawBatchGet"],
  ["read", "range", "KvScan RawScan RawBatchScan RawChecksum Coprocessor"],
  ["write", "key", "RawPut RawDelete RawCompareAndSwap KvTxnHeartBeat"],
  ["write", "keys", "KvPrewrite KvPessimisticLock KvCommit KvBatchRollback KvFlush"],
  ["write", "keys", "RawBatchPut RawBatchDelete"],
  ["write", "range", "KvDeleteRange RawDeleteRange"],
  ["resolve", "key", "KvCleanup KvCheckTxnStatus"],
  ["resolve", "keys", "KvCheckSecondaryLocks KvResolveLock KVPessimisticRollback"],
  ["resolve", "none", "KvResolveLock KVPessimisticRollback"],
  ["resolve", "range", "KvScanLock"],
  ["admin", "none", "MvccGetByStartTs KvGC UnsafeDestroyRange KvFlashbackToVersion SplitRegion"],
] as const;

interface Method {
  readonly method: TikvCall["method"];
  readonly right: Need["right"];
  /** How it names its keys. */
  readonly shape: "key" | "keys" | "range" | "none";
}

export const METHODS: readonly Method[] = TABLE.flatMap(([right, shape, names]) =>
  names.split(" ").map((method) => ({ right, shape, method: method as TikvCall["method"] })),
);

export const keysIn = (isRaw: boolean, { start, end }: KeyRange): readonly Key[] =>
  keysOf(isRaw).filter((key) => inRange(key, start, end));

export function drawRange(random: Random, isRaw: boolean): KeyRange {
  const all = keysOf(isRaw);
  const at = below(random, all.length);
  return {
    start: all[at]!,
    end: all[at + 1 + below(random, pick(random, [2, 2, 12, 60]))] ?? EMPTY_KEY,
  };
}

/**
 * What tells a call from the others, also after the check of permissions has copied its context.
 */
export const identityOf = (request: unknown): object =>
  (request as { context?: Context }).context?.peer ?? {};

export function drawCall(random: Random, id: number, only?: string): Asked {
  const { right, shape, method } =
    METHODS.find((one) => one.method === only) ?? pick(random, METHODS);
  const isRaw = method.startsWith("Raw");
  const range = drawRange(random, isRaw);
  const { start, end } = range;
  const within = keysIn(isRaw, range);
  const keys = shape === "none" ? [] : shape === "key" ? [start] : [start, pick(random, within)];
  const reverse = /(Kv|Raw|Batch)Scan$/.test(method) && below(random, 3) === 0;
  const bounds = reverse ? { startKey: end, endKey: start } : { startKey: start, endKey: end };
  const apiVersion = pick(random, [APIVersion.V1, APIVersion.V2]);
  // Each request takes the fields that it has.
  const request = TIKV_SERVICE.methods[method].request.make({
    context: Context.make({ apiVersion, peer: Peer.make({ id }) }),
    ...(shape === "range" && { ...bounds, ranges: [method === "Coprocessor" ? range : bounds] }),
    key: start,
    primaryKey: start,
    primaryLock: start,
    // The node itself answers the heartbeat of a transaction whose prewrite waits.
    ...(method === "KvTxnHeartBeat" && { startVersion: 1n }),
    keys,
    reverse,
    mutations: keys.map((key) => Mutation.make({ key })),
    pairs: keys.map((key) => KvPair.make({ key })),
    cf: below(random, 10) === 0 ? "lock" : "",
    returnValues: below(random, 2) === 0,
    // Otherwise a user may ask for the status of a transaction outside its grants.
    forceSyncCommit: true,
  } as never);
  const reachesAll =
    ("cf" in request && request.cf !== "") ||
    (method === "Coprocessor" && apiVersion === APIVersion.V1);
  const touched = reachesAll ? keysOf(isRaw) : shape === "range" ? within : keys;
  return {
    id,
    call: { method, request } as TikvCall,
    need: { right, isRaw, keys: touched },
    isWrite: !/Get|Scan|Checksum|Coprocessor/.test(method),
    wasAllowed: false,
    wasDenied: false,
    resolvable: [],
    runs: 0,
  };
}
