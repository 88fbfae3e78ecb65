/**
 * The waiting prewrites of primary keys. Their transactions send heartbeats meanwhile, which would
 * overtake them, find no lock, and in a large burst take all of the store's time.
 */
import {
  type PrewriteRequest,
  type TxnHeartBeatRequest,
  TxnHeartBeatResponse,
} from "../../protocol/gen/kvrpcpb.ts";
import type { Entry } from "./entry.ts";

export class WaitingPrimaries {
  /** By start timestamp. */
  readonly #entries = new Map<bigint, Entry>();

  add(entry: Entry): void {
    const request = prewriteOf(entry);
    if (request?.mutations.some(({ key }) => key === request.primaryLock) === true)
      this.#entries.set(request.startVersion, entry);
  }

  delete(entry: Entry): void {
    const request = prewriteOf(entry);
    if (request !== undefined && this.#entries.get(request.startVersion) === entry)
      this.#entries.delete(request.startVersion);
  }

  /** Extends the time to live of a lock that is yet to be written. Undefined if there is none. */
  extend({
    startVersion,
    primaryLock,
    adviseLockTtl,
  }: TxnHeartBeatRequest): TxnHeartBeatResponse | undefined {
    const entry = this.#entries.get(startVersion);
    const request = entry && prewriteOf(entry);
    if (entry === undefined || request?.primaryLock !== primaryLock) return undefined;
    const lockTtl = Math.max(request.lockTtl, adviseLockTtl);
    entry.request = { ...request, lockTtl };
    return TxnHeartBeatResponse.make({ lockTtl });
  }
}

/** The lock of a pessimistic transaction, or of a repeated request, may exist already. */
const prewriteOf = ({ method, cost, request, context }: Entry): PrewriteRequest | undefined =>
  method === "KvPrewrite" && cost.kind === "write" && context?.isRetryRequest !== true
    ? (request as PrewriteRequest)
    : undefined;
