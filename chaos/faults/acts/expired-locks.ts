/**
 * Lets the locks of a transaction whose commit is cut off expire at once. They would have expired
 * during the outage that the relay has shortened. The store still decides the transaction's
 * outcome: an early expiry is only what a client with a fast clock would cause.
 */
import { MAX_TIMESTAMP } from "../../../engine/base/timestamp.ts";
import type * as rpc from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { Exchange, Outcome } from "../../relay/exchange.ts";
import { remember } from "../../bounded.ts";

/** The fields in which a response can name locks. */
interface WithLocks {
  readonly error?: rpc.KeyError | string | undefined;
  readonly errors?: readonly rpc.KeyError[];
  readonly pairs?: readonly rpc.KvPair[];
  readonly locked?: rpc.LockInfo | undefined;
  readonly lockInfo?: rpc.LockInfo | undefined;
}

/** For client-go, a time to live of 0 has another meaning. */
const EXPIRED = 1;

export class ExpiredLocks {
  /** The start timestamps of the transactions. */
  readonly #expired = new Map<bigint, true>();

  add(startTs: bigint): void {
    remember(this.#expired, startTs, true);
  }

  /** Passes a call on. Clients compute an expiry themselves, or leave it to the store. */
  async forward({ call, forward, send }: Exchange): Promise<Outcome> {
    const isCheck = call.method === "KvCheckTxnStatus" && this.#expired.has(call.request.lockTs);
    const outcome = await (isCheck
      ? send({ ...call, request: { ...call.request, currentTs: MAX_TIMESTAMP } })
      : forward());
    if (!outcome.ok || this.#expired.size === 0) return outcome;
    return { ok: true, response: this.#shorten(outcome.response as WithLocks) };
  }

  #shorten(response: WithLocks): object {
    const { error, errors, pairs, locked, lockInfo } = response;
    const isExpired = (lock: rpc.LockInfo | undefined): lock is rpc.LockInfo =>
      lock !== undefined && this.#expired.has(lock.lockVersion);
    const inError = (one: rpc.KeyError): rpc.KeyError =>
      isExpired(one.locked) ? { ...one, locked: { ...one.locked, lockTtl: EXPIRED } } : one;
    const inPair = (one: rpc.KvPair): rpc.KvPair =>
      one.error === undefined ? one : { ...one, error: inError(one.error) };
    return {
      ...response,
      ...(typeof error === "object" && { error: inError(error) }),
      ...(errors && { errors: errors.map(inError) }),
      ...(pairs && { pairs: pairs.map(inPair) }),
      ...(isExpired(locked) && { locked: { ...locked, lockTtl: EXPIRED } }),
      ...(isExpired(lockInfo) && { lockTtl: EXPIRED, lockInfo: { ...lockInfo, lockTtl: EXPIRED } }),
    };
  }
}
