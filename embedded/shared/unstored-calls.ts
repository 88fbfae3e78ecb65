/**
 * A reader's nodes write to memory only. Its client relies on two kinds of such writes: GC
 * barriers, and decisions about unfinished transactions. Both are repeated before it uses its next
 * role.
 */
import { MAX_TIMESTAMP } from "../../engine/base/timestamp.ts";
import { Backoff, TIMEOUT_MS } from "../../client/core/calls/backoff.ts";
import { ClientError } from "../../client/core/errors.ts";
import { LockResolver } from "../../client/core/locks/resolver.ts";
import { Cluster } from "../../client/core/routing/cluster.ts";
import { LockInfo, Op } from "../../engine/protocol/gen/kvrpcpb.ts";
import type { PdCall, TikvCall, TikvReply } from "../../engine/protocol/services.ts";
import { chance } from "../../client/node/clock.ts";
import { problemOf } from "../../runtime/problem.ts";
import { NO_ADDRESS } from "../config.ts";
import { realClock } from "../nodes.ts";
import type { Obstacle } from "./ownership.ts";
import type { Role } from "./transport.ts";

type Transport = Role["transport"];

const COMMITTED_LATER =
  "a suspended process has committed a transaction that this command has taken for unfinished: run the command again";

export class UnstoredCalls {
  /** The last call for each barrier, by its id. A command has one or two. */
  readonly #barriers = new Map<string, PdCall>();
  /** By start timestamp: at most the transactions that have left a lock in the files. */
  readonly #uncommitted = new Map<bigint, LockInfo>();

  record(inner: Transport): Transport {
    return {
      calls: inner.calls,
      feed: inner.feed?.bind(inner),
      close: () => inner.close(),
      pd: (endpoint, call, options) => {
        if (call.method === "SetGCBarrier") this.#barriers.set(call.request.barrierId, call);
        if (call.method === "DeleteGCBarrier") this.#barriers.delete(call.request.barrierId);
        return inner.pd(endpoint, call, options);
      },
      tikv: async (address, call, options) => {
        const answer = await inner.tikv(address, call, options);
        if (answer.ok) this.#note(call, answer.reply);
        return answer;
      },
    };
  }

  /**
   * Sets the barriers, and rolls back the transactions. Fails if one has committed instead, because
   * the client's results may lack it. `isStored` is false for a reader's role.
   */
  async repeat(role: Role, isStored: boolean, signal: AbortSignal): Promise<Obstacle | undefined> {
    if (this.#barriers.size + this.#uncommitted.size === 0) return undefined;
    if (signal.aborted) return { type: "interrupted" };
    const { transport } = role;
    const clock = realClock();
    const ending = new AbortController();
    const end = (): void => ending.abort();
    void role.ended.then(end);
    signal.addEventListener("abort", end);
    const ports = { transport, clock, random: chance, log: undefined, closed: ending.signal };
    const cluster = new Cluster({ ...ports, isOnlyClient: true }, [NO_ADDRESS], "transactional");
    const backoff = new Backoff(ports, TIMEOUT_MS, ending.signal);
    try {
      const options = { timeoutMs: TIMEOUT_MS, signal: ending.signal };
      for (const call of this.#barriers.values()) await transport.pd(NO_ADDRESS, call, options);
      const locks = [...this.#uncommitted.values()];
      const { committed } = await new LockResolver(cluster).pass(backoff, locks, MAX_TIMESTAMP);
      if (committed.length > 0) return { type: "failed", cause: COMMITTED_LATER };
      if (ending.signal.aborted) return { type: "interrupted" };
      if (isStored) for (const calls of [this.#barriers, this.#uncommitted]) calls.clear();
      return undefined;
    } catch (error) {
      const isLate = error instanceof ClientError && error.reason === "timeout";
      if (isLate || ending.signal.aborted) return { type: "interrupted" };
      return { type: "failed", cause: problemOf(error) };
    } finally {
      signal.removeEventListener("abort", end);
      end();
      clock.close();
    }
  }

  #note({ method, request }: TikvCall, reply: TikvReply): void {
    // The locks of an asynchronous commit show that it has committed, also to the next owner.
    if (method === "KvResolveLock" && request.commitVersion > 0n)
      this.#uncommitted.delete(request.startVersion);
    if (method !== "KvCheckTxnStatus" || reply.method !== method) return;
    const { regionError, commitVersion } = reply.response;
    if (regionError !== undefined || commitVersion > 0n) return;
    const { primaryKey, lockTs } = request;
    const lock = { key: primaryKey, primaryLock: primaryKey, lockVersion: lockTs };
    this.#uncommitted.set(lockTs, LockInfo.make({ ...lock, lockType: Op.Put }));
  }
}
