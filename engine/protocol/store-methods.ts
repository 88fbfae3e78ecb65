/**
 * What a store needs to know of each of its methods, apart from how to handle it. A new method does
 * not compile until it has a row here.
 */
import type { Key } from "../base/bytes.ts";
import { type Cost, type Kind, readCost, writeCost } from "./cost.ts";
import type { BatchCommandsRequest_Request, TikvMethods } from "./gen/tikvpb.ts";
import { type Item, itemBytes, keysPerMutation } from "./sizes.ts";

/** What a store answers one by one; the stream of batches is taken apart before it gets here. */
export type TikvUnaryMethods = Omit<TikvMethods, "BatchCommands">;
type Method = keyof TikvUnaryMethods;

type Command = NonNullable<BatchCommandsRequest_Request["cmd"]>["case"];
/** The commands of a batch that are calls. `empty` is none: it tests the stream itself. */
export type BatchCommand = Exclude<Command, "empty">;

/** Locks of one transaction. Without keys, all of them. */
export interface Locks {
  readonly startTs: bigint;
  readonly keys: readonly Key[];
}

/** How the store runs a method. Several methods share one of these. */
interface Work<Request> {
  /** Undefined for a request that never waits for admission. */
  readonly cost: (request: Request) => Cost | undefined;
  /** How it counts in the load of its region. The items of a scan are its start keys. */
  readonly load:
    | { readonly type: "get" | "scan" | "write"; items(request: Request): readonly Item[] }
    | undefined;
  /** A read whose reply can be far larger than the request. It may run a second time unasked. */
  readonly isRepeatable?: true;
  /** Whether a write returns values, and so needs room for its reply. */
  readonly returnsValues?: (request: Request) => boolean;
  /** A write that goes to the log at once, and may therefore wait for a group commit. */
  readonly isGrouped?: true;
  /** The locks that it finishes or asks about. It must not pass the requests that write them. */
  readonly locks?: (request: Request) => Locks;
}

export interface MethodTraits<Request> extends Work<Request> {
  /** The class of its permission: see `engine/access/methods.ts`. */
  readonly access: "anyone" | "user" | "read" | "write" | "resolve" | "admin" | "change" | "node";
  /** The method's field in `BatchCommands`, if it has one. */
  readonly command?: BatchCommand;
}

type RequestOf<M extends Method> = TikvUnaryMethods[M]["request"];

const NEVER_WAITS: Work<unknown> = { cost: () => undefined, load: undefined };

const GET: Work<{ readonly key: Key }> = {
  cost: ({ key }) => readCost(1, key.length),
  load: { type: "get", items: ({ key }) => [key] },
  isRepeatable: true,
};

const BATCH_GET: Work<{ readonly keys: readonly Key[] }> = {
  // With a read of no keys, a client asks whether the store is alive and leads.
  cost: ({ keys }) => (keys.length === 0 ? undefined : readCost(keys.length, itemBytes(keys))),
  load: { type: "get", items: ({ keys }) => keys },
  isRepeatable: true,
};

const SCAN: Work<RequestOf<"KvScan" | "RawScan">> = {
  cost: ({ limit, startKey, endKey }) => readCost(limit, startKey.length + endKey.length),
  load: { type: "scan", items: ({ startKey }) => [startKey] },
  isRepeatable: true,
};

const rangeBytes = (ranges: readonly object[]): number => itemBytes(ranges.flatMap(Object.values));

/** Operators and GC send these, so they make no region hot. */
const INSPECTION: Work<unknown> = {
  cost: () => readCost(Infinity, 0),
  load: undefined,
  isRepeatable: true,
};

const write = <Request>(
  kindOf: (request: Request) => Kind | undefined,
  items: (request: Request) => readonly Item[],
): Work<Request> => ({
  cost(request) {
    const kind = kindOf(request);
    const all = items(request);
    return kind && writeCost(kind, all.length, itemBytes(all));
  },
  load: { type: "write", items },
});

const rawWrite = <Request>(items: (request: Request) => readonly Item[]): Work<Request> => ({
  ...write(() => "raw_write", items),
  isGrouped: true,
});

const FINISH: Work<RequestOf<"KvCommit" | "KvBatchRollback">> = {
  ...write(
    () => "finish",
    ({ keys }) => keys,
  ),
  locks: ({ startVersion, keys }) => ({ startTs: startVersion, keys }),
};

/** Others wait for these locks, so it counts as small whatever its size. */
const RESOLUTION_COST = writeCost("finish", 1, 0);

const RESOLUTION: Work<{ readonly startVersion: bigint; readonly keys: readonly Key[] }> = {
  cost: () => RESOLUTION_COST,
  load: undefined,
  locks: ({ startVersion, keys }) => ({ startTs: startVersion, keys }),
};

type Table = { readonly [M in Method]: MethodTraits<RequestOf<M>> };

const TABLE = {
  KvGet: { access: "read", command: "get", ...GET },
  KvBatchGet: { access: "read", command: "batchGet", ...BATCH_GET },
  KvBufferBatchGet: { access: "read", command: "bufferBatchGet", ...BATCH_GET },
  KvScan: { access: "read", command: "scan", ...SCAN },
  Coprocessor: {
    access: "read",
    command: "coprocessor",
    cost: ({ data, ranges }) => readCost(Infinity, data.length + rangeBytes(ranges)),
    load: { type: "scan", items: ({ ranges }) => ranges.map(({ start }) => start) },
    isRepeatable: true,
  },
  KvScanLock: { access: "resolve", command: "scanLock", ...INSPECTION },
  MvccGetByKey: { access: "read", ...INSPECTION },
  MvccGetByStartTs: { access: "admin", ...INSPECTION },

  KvPrewrite: {
    access: "write",
    command: "prewrite",
    cost(request) {
      const { forUpdateTs, mutations } = request;
      const keys = mutations.length * keysPerMutation(request);
      return writeCost(forUpdateTs > 0n ? "finish" : "write", keys, itemBytes(mutations));
    },
    load: { type: "write", items: ({ mutations }) => mutations },
    isGrouped: true,
  },
  KvFlush: {
    access: "write",
    command: "flush",
    ...write<RequestOf<"KvFlush">>(
      () => "write",
      ({ mutations }) => mutations,
    ),
  },
  // Lock requests are not grouped, because pessimistic locks mostly stay in memory.
  KvPessimisticLock: {
    access: "write",
    command: "pessimisticLock",
    ...write<RequestOf<"KvPessimisticLock">>(
      ({ isFirstLock }) => (isFirstLock ? "first_lock" : "next_lock"),
      ({ mutations }) => mutations,
    ),
    returnsValues: ({ returnValues }) => returnValues,
  },
  KvCommit: { access: "write", command: "commit", ...FINISH, isGrouped: true },
  KvBatchRollback: { access: "write", command: "batchRollback", ...FINISH },
  KVPessimisticRollback: { access: "resolve", command: "pessimisticRollback", ...RESOLUTION },
  KvCheckSecondaryLocks: { access: "resolve", command: "checkSecondaryLocks", ...RESOLUTION },
  KvResolveLock: { access: "resolve", command: "resolveLock", ...RESOLUTION },
  KvCheckTxnStatus: {
    access: "resolve",
    command: "checkTxnStatus",
    cost: () => RESOLUTION_COST,
    load: undefined,
    locks: ({ lockTs, primaryKey }) => ({ startTs: lockTs, keys: [primaryKey] }),
  },
  KvCleanup: {
    access: "resolve",
    command: "cleanup",
    cost: () => RESOLUTION_COST,
    load: undefined,
    locks: ({ startVersion, key }) => ({ startTs: startVersion, keys: [key] }),
  },
  KvTxnHeartBeat: {
    access: "write",
    command: "txnHeartBeat",
    ...NEVER_WAITS,
    locks: ({ startVersion, primaryLock }) => ({ startTs: startVersion, keys: [primaryLock] }),
  },

  RawGet: { access: "read", command: "rawGet", ...GET },
  RawGetKeyTTL: { access: "read", cost: GET.cost, load: GET.load },
  RawBatchGet: { access: "read", command: "rawBatchGet", ...BATCH_GET },
  RawScan: { access: "read", command: "rawScan", ...SCAN },
  RawBatchScan: {
    access: "read",
    command: "rawBatchScan",
    cost: ({ ranges }) => readCost(Infinity, rangeBytes(ranges)),
    load: { type: "scan", items: ({ ranges }) => ranges.map(({ startKey }) => startKey) },
    isRepeatable: true,
  },
  RawChecksum: {
    access: "read",
    cost: ({ ranges }) => readCost(Infinity, rangeBytes(ranges)),
    load: undefined,
  },
  RawPut: { access: "write", command: "rawPut", ...rawWrite<RequestOf<"RawPut">>((put) => [put]) },
  RawBatchPut: {
    access: "write",
    command: "rawBatchPut",
    ...write<RequestOf<"RawBatchPut">>(
      // Uploaded files have limits of their own, as all imports do.
      ({ file }) => (file === undefined ? "raw_write" : undefined),
      ({ pairs }) => pairs,
    ),
    isGrouped: true,
  },
  RawDelete: {
    access: "write",
    command: "rawDelete",
    ...rawWrite<RequestOf<"RawDelete">>(({ key }) => [key]),
  },
  RawBatchDelete: {
    access: "write",
    command: "rawBatchDelete",
    ...rawWrite<RequestOf<"RawBatchDelete">>(({ keys }) => keys),
  },
  RawDeleteRange: {
    access: "write",
    command: "rawDeleteRange",
    cost: ({ startKey, endKey }) => writeCost("raw_write", 1, startKey.length + endKey.length),
    load: undefined,
    isGrouped: true,
  },
  RawCompareAndSwap: {
    access: "write",
    ...rawWrite<RequestOf<"RawCompareAndSwap">>((swap) => [swap]),
    cost: ({ key, value, previousValue }) =>
      writeCost("raw_write", 1, key.length + value.length + previousValue.length),
    returnsValues: () => true,
  },

  // The next methods have limits of their own, or run in chunks.
  RawCoprocessor: { access: "write", command: "rawCoprocessor", ...NEVER_WAITS },
  KvImport: { access: "change", ...NEVER_WAITS },
  KvDeleteRange: { access: "write", command: "deleteRange", ...NEVER_WAITS },
  UnsafeDestroyRange: { access: "change", ...NEVER_WAITS },
  KvPrepareFlashbackToVersion: {
    access: "change",
    command: "prepareFlashbackToVersion",
    ...NEVER_WAITS,
  },
  KvFlashbackToVersion: { access: "change", command: "flashbackToVersion", ...NEVER_WAITS },

  // The next methods take little work, and a busy store must still answer them.
  KvGC: { access: "change", command: "gc", ...NEVER_WAITS },
  SplitRegion: { access: "change", ...NEVER_WAITS },
  CheckLeader: { access: "node", ...NEVER_WAITS },
  GetStoreSafeTS: { access: "user", ...NEVER_WAITS },
  GetLockWaitInfo: { access: "admin", ...NEVER_WAITS },
  GetLockWaitHistory: { access: "admin", ...NEVER_WAITS },
  GetHealthFeedback: { access: "anyone", command: "getHealthFeedback", ...NEVER_WAITS },
  BroadcastTxnStatus: { access: "anyone", command: "broadcastTxnStatus", ...NEVER_WAITS },
} satisfies Table;

/** By the name of the method. Each row's functions take only the requests of that method. */
export const STORE_METHODS: ReadonlyMap<string, MethodTraits<unknown>> = new Map(
  Object.entries(TABLE) as [string, MethodTraits<unknown>][],
);

type ListedCommand = Extract<(typeof TABLE)[Method], { command: string }>["command"];

/** The unary method that does what a command of a batch does. Each command must be in a row. */
export const METHOD_OF_COMMAND: Readonly<Record<BatchCommand, Method>> = Object.fromEntries(
  [...STORE_METHODS].flatMap(([method, { command }]) => (command ? [[command, method]] : [])),
) as Record<ListedCommand, Method>;
