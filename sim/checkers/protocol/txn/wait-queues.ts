/** The model of lock waiting: the wait-for graph, the order of wake-ups, and deadlocks. */
import { type Key, keyToBytes } from "../../../../engine/base/bytes.ts";
import { fingerprint64 } from "../../../../engine/base/farmhash.ts";
import type { Expected } from "../match.ts";
import { writeConflict } from "./records.ts";

/** A transaction has one request at a time. */
export interface LockRequest {
  readonly txn: bigint;
  readonly key: Key;
  readonly mode: "normal" | "fair" | "shared";
}

export interface WaitEnd {
  readonly request: LockRequest;
  /** Undefined if the lock is granted. */
  readonly error?: Expected;
  /** The request was not first in its queue, so its wait ends after the wake-up delay. */
  readonly isDelayed?: boolean;
}

const oldestFirst = (a: LockRequest, b: LockRequest): number => Number(a.txn - b.txn);

export class WaitModel {
  granted: readonly LockRequest[] = [];
  /** The transaction that each request waits for. */
  readonly waits: Map<LockRequest, bigint> = new Map();

  /** Each method returns the requests that end because of it. */
  request(request: LockRequest): WaitEnd[] {
    const { txn, key, mode } = request;
    const own = this.granted.find((one) => one.key === key && one.txn === txn);
    if (own !== undefined && mode === "shared") return [{ request }];
    const others = this.granted.filter((one) => one.key === key && one !== own).sort(oldestFirst);
    const canShare = [request, ...others, ...this.queueOf(key)].every(
      (one) => one.mode === "shared",
    );
    if (others[0] !== undefined && !canShare) return this.#wait(request, others[0].txn);
    this.granted = [...this.granted.filter((one) => one !== own), request];
    return [{ request }];
  }

  release(lock: LockRequest, commitTs: bigint): WaitEnd[] {
    const { key } = lock;
    this.granted = this.granted.filter((one) => one !== lock);
    const remaining = this.granted.filter((one) => one.key === key).sort(oldestFirst);
    const woken = this.queueOf(key).filter((request) => this.waits.get(request) === lock.txn);
    for (const request of woken) this.waits.delete(request);
    return woken.flatMap((request, i) => {
      const next = remaining.find(({ txn }) => txn !== request.txn);
      if (next !== undefined) return this.#wait(request, next.txn);
      if (remaining.length > 0) return this.request(request);
      const error = writeConflict(
        "PessimisticRetry",
        { key, startTs: request.txn },
        { startTs: lock.txn, commitTs },
      );
      const ends = request.mode === "fair" ? this.request(request) : [{ request, error }];
      return ends.map((end) => ({ ...end, isDelayed: i > 0 }));
    });
  }

  queueOf(key: Key): LockRequest[] {
    return [...this.waits.keys()].filter((one) => one.key === key).sort(oldestFirst);
  }

  /** As `GetLockWaitInfo` lists them, oldest transaction first. */
  entries(): Expected[] {
    return [...this.waits.keys()]
      .sort(oldestFirst)
      .map((one) => entryOf(one, this.waits.get(one)!));
  }

  #wait(request: LockRequest, holder: bigint): WaitEnd[] {
    const chain: Expected[] = [];
    for (let at = holder; at !== request.txn;) {
      const edge = [...this.waits].find(([{ txn }]) => txn === at);
      if (edge === undefined) {
        this.waits.set(request, holder);
        return [];
      }
      chain.push(entryOf(...edge));
      [, at] = edge;
    }
    const { key: deadlockKey, keyHash: deadlockKeyHash } = chain.at(-1)!;
    const waitChain = [...chain, entryOf(request, holder)];
    const deadlock = {
      lockTs: holder,
      lockKey: request.key,
      deadlockKey,
      deadlockKeyHash,
      waitChain,
    };
    return [{ request, error: { deadlock } }];
  }
}

const entryOf = ({ txn, key, mode }: LockRequest, waitForTxn: bigint): Expected => ({
  txn,
  waitForTxn,
  key,
  keyHash: fingerprint64(keyToBytes(key)),
  resourceGroupTag: mode,
});
