/**
 * The waiting requests that will write locks, by transaction. Rollbacks, heartbeats and lock
 * resolution do not wait, and must not pass these: a rollback would leave a lock without an owner,
 * and the others would find none and end the transaction.
 */
import { assert } from "../../base/assert.ts";
import type { Mutation, PrewriteRequest } from "../../protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../protocol/services.ts";
import { STORE_METHODS } from "../../protocol/store-methods.ts";
import type { Entry } from "./entry.ts";
import { Waiting } from "./flow.ts";
import { startTsOf } from "./request-cost.ts";

export class WaitingWrites extends Waiting {
  readonly #byStartTs = new Map<bigint, Entry[]>();

  override add(entry: Entry, sign: 1 | -1): void {
    super.add(entry, sign);
    if (mutationsOf(entry) === undefined) return;
    const startTs = startTsOf(entry.request)!;
    const entries = this.#byStartTs.get(startTs);
    if (entries === undefined) this.#byStartTs.set(startTs, [entry]);
    else if (sign > 0) entries.push(entry);
    else if (entries.length === 1) this.#byStartTs.delete(startTs);
    else entries.splice(entries.indexOf(entry), 1);
    assert(this.#byStartTs.size <= this.count, "only waiting requests are indexed");
  }

  /** The requests that would write the locks which `call` concerns, in the order of arrival. */
  before({ method, request }: TikvCall): readonly Entry[] | undefined {
    if (this.#byStartTs.size === 0) return undefined;
    const locks = STORE_METHODS.get(method)?.locks?.(request);
    const entries = locks && this.#byStartTs.get(locks.startTs);
    if (entries === undefined) return undefined;
    const keys = new Set(locks!.keys);
    return entries.filter(
      (entry) => keys.size === 0 || mutationsOf(entry)!.some(({ key }) => keys.has(key)),
    );
  }
}

/** Whether `call` would remove the locks that the request writes. */
export function undoes({ method, request }: TikvCall, entry: Entry): boolean {
  if (method !== "KVPessimisticRollback") return method === "KvBatchRollback";
  const { forUpdateTs } = entry.request as { readonly forUpdateTs: bigint };
  return entry.method === "KvPessimisticLock" && forUpdateTs <= request.forUpdateTs;
}

/**
 * A heartbeat raises the time to live of a lock that is yet to be written, which this returns. The
 * lock of a pessimistic transaction, or of a repeated request, may exist already.
 */
export function extendLock(call: TikvCall, entry: Entry): number | undefined {
  if (call.method !== "KvTxnHeartBeat" || entry.method !== "KvPrewrite") return undefined;
  if (entry.cost.kind !== "write" || entry.isRetry) return undefined;
  const request = entry.request as PrewriteRequest;
  const lockTtl = Math.max(request.lockTtl, call.request.adviseLockTtl);
  entry.request = { ...request, lockTtl };
  return lockTtl;
}

const mutationsOf = ({ request }: Entry): readonly Mutation[] | undefined =>
  (request as { readonly mutations?: readonly Mutation[] }).mutations;
