/** The outcome of a permission check, and how a client is told of a refusal. */
import { EMPTY_KEY, escaped, type Key } from "../base/bytes.ts";
import type { KeyRange } from "../base/range.ts";
import { likelyTupleText, readableKey } from "../base/tuple-text.ts";
import { isMvccRead, isMvccWrite, REFUSE } from "../mvcc/command/refuse.ts";
import { Error as RegionError, NotLeader, RaftEntryTooLarge } from "../protocol/gen/errorpb.ts";
import { KeyError } from "../protocol/gen/kvrpcpb.ts";
import { TIKV_SERVICE, type TikvCall, type TikvReply } from "../protocol/services.ts";
import { DENIED, PERMISSION_DENIED, UNAVAILABLE } from "../protocol/status.ts";
import { regionErrorReply, serverIsBusy } from "../region/errors.ts";

export type Verdict =
  /** `request` replaces the one that was sent: it may be limited to the caller's grants. */
  { readonly type: "allowed"; readonly request: unknown } | Refusal;

/** `undecided`: the node has no current policy, and the client should try again. */
export type Refusal = Denial | { readonly type: "undecided" };

export interface Denial {
  readonly type: "denied";
  readonly user: string;
  /** What is missing, such as `the role admin`. It holds no key. */
  readonly right: string;
  /** A key or a range as text; empty if the right does not depend on keys. */
  readonly keys: string;
  /** The collection, index or table of the first key, for a log that does not show keys. */
  readonly place?: string | undefined;
  /** The likely cause. */
  readonly hint?: string;
  /** The client does without this call, so the audit log omits it. */
  readonly isExpected?: true;
}

const UNDECIDED = "this node has no current access policy";
const BACKOFF_MS = 200;
const SHOWN_KEY_BYTES = 64;

const quoted = (key: Key): string =>
  (key.length <= SHOWN_KEY_BYTES ? readableKey(key) : undefined) ??
  `"${escaped(key.slice(0, SHOWN_KEY_BYTES) as Key)}${key.length > SHOWN_KEY_BYTES ? "..." : ""}"`;

export const describeKey = (key: Key): string => `key ${quoted(key)}`;

export function describeRange({ start, end }: KeyRange): string {
  if (end === `${start}\xff` && likelyTupleText(start) !== undefined)
    return `keys that begin with ${quoted(start)}`;
  return `keys from ${quoted(start)} to ${end === EMPTY_KEY ? "the end" : quoted(end)}`;
}

/** Converts a refusal to a gRPC status. */
export function statusOf(refusal: Refusal): { readonly code: number; readonly message: string } {
  if (refusal.type === "undecided") return { code: UNAVAILABLE, message: UNDECIDED };
  const { user, right, keys, hint } = refusal;
  const message = `${DENIED}: user "${user}" lacks ${right}${keys === "" ? "" : ` (${keys})`}`;
  return { code: PERMISSION_DENIED, message: hint === undefined ? message : `${message}; ${hint}` };
}

/**
 * As a store's reply, because client-go retries every status. Undefined if the response has no
 * field for an error.
 */
export function refusalReply(method: TikvCall["method"], refusal: Refusal): TikvReply | undefined {
  const { message } = statusOf(refusal);
  const empty = TIKV_SERVICE.methods[method].response.make();
  if (!("regionError" in empty)) return undefined;
  if (refusal.type === "undecided") {
    // The store may be cut off and no longer lead. `ServerIsBusy` alone would keep clients with it.
    const error = { ...serverIsBusy(message, BACKOFF_MS), notLeader: NotLeader.make() };
    return regionErrorReply(method, error);
  }
  if (isMvccRead(method) || isMvccWrite(method))
    return { method, response: REFUSE[method](KeyError.make({ abort: message })) } as TikvReply;
  // client-go does not read the error of a checksum.
  if ("error" in empty && empty.error === "" && method !== "RawChecksum")
    return { method, response: { ...empty, error: message } } as TikvReply;
  // Clients report this region error with its message, and do not retry it.
  const raftEntryTooLarge = RaftEntryTooLarge.make();
  return regionErrorReply(method, RegionError.make({ message, raftEntryTooLarge }));
}
