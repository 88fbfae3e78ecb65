/** Classifies and names the requests at which `rutile/sim` and `rutile chaos` aim their faults. */
import { EMPTY_KEY, type Key } from "../../../../engine/base/bytes.ts";
import { crc32 } from "../../../../engine/base/checksum.ts";
import { PREFIX_BYTES } from "../../../../engine/base/keyspace.ts";
import type { KeyRange } from "../../../../engine/base/range.ts";
import {
  APIVersion,
  type Context,
  type KeyError,
  Op,
} from "../../../../engine/protocol/gen/kvrpcpb.ts";
import type { PdCall, TikvCall } from "../../../../engine/protocol/services.ts";
import { clientKeyText } from "../../../base/trace/key-text.ts";
import { isDefinitionKey } from "../collection-keys.ts";
import type { CollectionCall } from "./reached.ts";

export type RequestKind =
  | "timestamp request"
  | "read"
  | "scan"
  | "lock"
  | "prewrite"
  | "commit"
  | "write"
  | "status check"
  | "watch"
  /** A request to the mock of an outside service. */
  | "fetch"
  /** Stands for the work that a process does between its calls. */
  | "sleep";

export interface Request {
  readonly kind: RequestKind;
  readonly keys: readonly Key[];
  /** The length of the keyspace's prefix in each key. */
  readonly prefixBytes?: number;
  /** The keys that a scan may read. */
  readonly range?: KeyRange | undefined;
  /** Of the values that it writes, or of its query. */
  readonly checksum?: number;
  /** True for a prewrite that has no effect without a commit request. */
  readonly needsCommit?: boolean;
  /** For a lock, the start timestamp of its transaction. */
  readonly lockerTs?: bigint | undefined;
  /** The number of the place in the program that makes the call. */
  readonly source?: number;
  /** For a commit, the numbers of the places that have written in its transaction. */
  readonly writers?: readonly number[];
  readonly isEmbedded?: boolean;
  readonly call?: CollectionCall | undefined;
  /** The first word of each key. They only name the request in a schedule. */
  readonly tables: readonly string[];
  /** The same with ids masked, because a library may make other ids in each run. */
  readonly maskedTables?: readonly string[];
}

/** Heartbeats, rollbacks and lookups of regions are left out: no result depends on one of them. */
const KINDS: Partial<Record<(TikvCall | PdCall)["method"], RequestKind>> = {
  Tso: "timestamp request",
  KvGet: "read",
  KvBatchGet: "read",
  RawGet: "read",
  RawBatchGet: "read",
  RawGetKeyTTL: "read",
  KvScan: "scan",
  RawScan: "scan",
  Coprocessor: "scan",
  KvPessimisticLock: "lock",
  KvPrewrite: "prewrite",
  KvCommit: "commit",
  KvCheckTxnStatus: "status check",
  RawPut: "write",
  RawBatchPut: "write",
  RawDelete: "write",
  RawBatchDelete: "write",
  RawDeleteRange: "write",
  RawCompareAndSwap: "write",
  RawCoprocessor: "write",
};

const MAX_TABLES = 4;
export const NAMED_KEYS = 3;

export interface KeyFields {
  readonly context?: Context;
  readonly key?: Key;
  readonly startKey?: Key;
  readonly endKey?: Key;
  readonly reverse?: boolean;
  readonly value?: Uint8Array;
  readonly primaryKey?: Key;
  readonly primaryLock?: Key;
  readonly ranges?: readonly Partial<KeyRange>[];
  readonly keys?: readonly Key[];
  readonly mutations?: readonly {
    readonly key: Key;
    readonly op: Op;
    readonly value: Uint8Array;
  }[];
  readonly pairs?: readonly { readonly key: Key; readonly value: Uint8Array }[];
}

export function requestOf(call: TikvCall | PdCall): Request | undefined {
  const kind = KINDS[call.method];
  if (kind === undefined) return undefined;
  const fields = call.request as KeyFields;
  const { context, keys, mutations, pairs } = fields;
  // The client reads no keys in order to find a leader.
  if (keys?.length === 0) return undefined;
  // The client's first raw write to a region is refused, and only fetches the fence.
  if (context?.fence?.term === 0) return undefined;
  const items = mutations?.filter(({ op }) => op !== Op.Lock) ?? pairs;
  const all = keysOf(fields, items);
  const prefixBytes = prefixBytesOf(context);
  const names = all.map((one) => one.slice(prefixBytes));
  return {
    kind,
    keys: all,
    prefixBytes,
    range: kind === "scan" ? rangeOf(fields) : undefined,
    checksum: checksumOf(
      items ?? [call.method === "Coprocessor" ? { value: call.request.data } : fields],
    ),
    needsCommit:
      call.method === "KvPrewrite" && !call.request.tryOnePc && !call.request.useAsyncCommit,
    lockerTs: call.method === "KvPessimisticLock" ? call.request.startVersion : undefined,
    tables: tablesOf(names),
    maskedTables: tablesOf(names.map(maskIds)),
  };
}

export const prefixBytesOf = (context: Context | undefined): number =>
  context?.apiVersion === APIVersion.V2 ? PREFIX_BYTES : 0;

/** The keys that a request to a store names. Those of a query are the starts of its ranges. */
export function keysOf(
  fields: KeyFields,
  items: readonly { readonly key: Key }[] | undefined = fields.mutations,
): readonly Key[] {
  const single = fields.key ?? fields.startKey ?? fields.primaryKey ?? fields.primaryLock;
  const starts = fields.ranges?.flatMap(({ start }) => start ?? []);
  return fields.keys ?? items?.map(({ key }) => key) ?? starts ?? (single ? [single] : []);
}

function rangeOf({ startKey, endKey, reverse, ranges }: KeyFields): KeyRange {
  const start = startKey ?? ranges?.[0]?.start ?? EMPTY_KEY;
  const end = endKey ?? ranges?.at(-1)?.end ?? EMPTY_KEY;
  return reverse === true ? { start: end, end: start } : { start, end };
}

const checksumOf = (items: readonly Pick<KeyFields, "value">[]): number =>
  items.reduce(
    (sum, { value }) => sum + (value === undefined ? 0 : crc32(value, 0, value.length)),
    0,
  );

const byText = (a: string, b: string): number => (a < b ? -1 : 1);

/** Masks UUIDs and ids like nanoid's, with a character that no key has. */
const maskIds = (key: string): string =>
  key
    .replace(/[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}/i, "…")
    .replace(/[\w-]{20,}/, (word) => (/\d|.[A-Z]/.test(word) ? "…" : word));

function tablesOf(keys: readonly string[]): readonly string[] {
  const words = new Set(keys.map((key) => /[A-Za-z_]{2,32}…?|…/.exec(key)?.[0] ?? ""));
  return [...words].sort(byText).slice(0, MAX_TABLES);
}

/** Undefined unless the first word of a key is part of an id. */
export const maskedSiteOf = ({ kind, maskedTables: tables = [] }: Request): string | undefined =>
  tables.some((table) => table.endsWith("…")) ? siteOf({ kind, tables }) : undefined;

export const siteOf = ({ kind, tables }: Pick<Request, "kind" | "tables">): string =>
  `${kind} ${tables.join(",")}`.trim();

/** The client library reads and creates the definitions of collections during other calls. */
export const isLibraryWork = ({ keys, prefixBytes, range }: Request): boolean =>
  range === undefined &&
  keys.length > 0 &&
  keys.every((key) => isDefinitionKey(key.slice(prefixBytes) as Key));

/** Describes a request that the library makes for a collection, in the program's terms. */
export function describeLibraryWork(request: Request): string | undefined {
  const { kind, call } = request;
  if (call !== undefined && (kind === "scan" || isLibraryWork(request)))
    return `request for ${call.text}`;
  return isLibraryWork(request) ? "check of a collection's indexes" : undefined;
}

/** `keyText` gets each key without its keyspace. */
export function describeRequest(
  request: Request,
  keyText: (key: Key) => string = clientKeyText,
): string {
  const { kind, keys, prefixBytes } = request;
  const own = describeLibraryWork(request);
  if (own !== undefined || keys.length === 0) return own ?? kind;
  const named = keys
    .slice(0, NAMED_KEYS)
    .map((key) => keyText(key.slice(prefixBytes) as Key))
    .join(", ");
  const others = keys.length > NAMED_KEYS ? ` and ${keys.length - NAMED_KEYS} more` : "";
  return `${kind} ${kind === "scan" ? "from" : "of"} ${named}${others}`;
}

/** The fields in which the stores' responses say whether a request has had its effect. */
export interface ResponseFields {
  readonly regionError?: object | undefined;
  readonly error?: KeyError | string | undefined;
  readonly errors?: readonly KeyError[];
  /** The coprocessor has these two fields in place of `error`. */
  readonly locked?: object | undefined;
  readonly otherError?: string;
  readonly succeed?: boolean;
  readonly minCommitTs?: bigint;
  readonly onePcCommitTs?: bigint;
}

export function hasSucceeded(response: ResponseFields): boolean {
  const { regionError, error, errors, locked, otherError, succeed } = response;
  return !regionError && !error && !errors?.length && !locked && !otherError && succeed !== false;
}
