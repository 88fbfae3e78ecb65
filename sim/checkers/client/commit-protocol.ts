/**
 * Checks each request of a client library, and each outcome that it reports, against the replies
 * that it has received so far. It only listens, and does not change a trace.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import { composeTimestamp, MAX_TIMESTAMP } from "../../../engine/base/timestamp.ts";
import type { ClientEvent } from "../../../client/core/events.ts";
import type { Answer, Direct, Ports } from "../../../client/core/ports.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { PdReply, TikvCall, TikvReply } from "../../../engine/protocol/services.ts";
import type { World } from "../../kernel/world.ts";
import { passed, violated } from "../verdict.ts";

/** Mutable: what the client knows of one transaction, its own or another's. */
class Knowledge {
  /** Set if this client has sent a prewrite. */
  primary: Key | undefined;
  readonly unacknowledged = new Set<Key>();
  /** The `min_commit_ts` of each key that is known to be locked; 0 without async commit. */
  readonly locks = new Map<Key, bigint>();
  /** All keys of an async commit. */
  asyncKeys: readonly Key[] | undefined;
  /** How many timestamps had been requested when the last prewrite was acknowledged. */
  prewrittenAt = 0;
  /** Commits of the primary that may have succeeded. */
  commitsSent = 0;
  /** As stores have reported them. A repeated commit is acknowledged with any timestamp. */
  readonly commitTimestamps = new Set<bigint>();
  isRolledBack = false;
  /** The transaction cannot commit at or below this timestamp. */
  pushedTo = 0n;

  hasCommitted(matches: (commitTs: bigint) => boolean): boolean {
    if ([...this.commitTimestamps].some(matches)) return true;
    const floors = this.asyncKeys?.map((key) => this.locks.get(key) ?? 0n) ?? [0n];
    return !floors.includes(0n) && matches(floors.reduce((a, b) => (a > b ? a : b)));
  }
}

export function withCommitChecks(world: World, ports: Ports): Ports {
  const { transport, direct, log } = ports;
  const checker = new CommitChecker((holds, startTs, problem) => {
    if (holds) return passed(world, "commit protocol");
    violated(world, "commit protocol", `transaction ${startTs}: a client ${problem}`, {});
  });
  return {
    ...ports,
    transport: {
      ...transport,
      tikv(address, call, options) {
        checker.onRequest(call);
        const answer = transport.tikv(address, call, options);
        void answer.then((one) => checker.onAnswer(call, one));
        return answer;
      },
      pd(endpoint, call, options) {
        const answer = transport.pd(endpoint, call, options);
        if (call.method === "Tso") checker.onTimestampRequest(answer.then(timestampOf));
        return answer;
      },
    },
    direct: direct && {
      ...direct,
      timestamp() {
        const answer = direct.timestamp();
        checker.onTimestampRequest(answer);
        return answer;
      },
    },
    log(event) {
      checker.onEvent(event);
      log?.(event);
    },
  };
}

function timestampOf(answer: Answer<PdReply>): bigint | undefined {
  if (!answer.ok || answer.reply.method !== "Tso") return undefined;
  const { timestamp } = answer.reply.response;
  return timestamp && composeTimestamp(timestamp.physical, timestamp.logical);
}

type Expect = (holds: boolean, startTs: bigint, problem: string) => void;

class CommitChecker {
  readonly #expect: Expect;
  readonly #transactions = new Map<bigint, Knowledge>();
  /** The number of the request that each timestamp answered. */
  readonly #timestamps = new Map<bigint, number>();
  #timestampRequests = 0;

  constructor(expect: Expect) {
    this.#expect = expect;
  }

  onTimestampRequest(answer: Direct<bigint>): void {
    const number = (this.#timestampRequests += 1);
    void Promise.resolve(answer).then((ts) => this.#timestamps.set(ts ?? 0n, number));
  }

  onRequest({ method, request }: TikvCall): void {
    if (method === "KvPrewrite") {
      const known = this.#of(request.startVersion);
      known.primary = request.primaryLock;
      for (const { key } of request.mutations) known.unacknowledged.add(key);
    } else if (method === "KvCommit") this.#checkCommit(request);
    else if (method === "KvBatchRollback") {
      const { primary, commitsSent } = this.#of(request.startVersion);
      const isSafe = commitsSent === 0 || request.keys.every((key) => key === primary);
      const problem = "rolls back a secondary key while the primary may be committed";
      this.#expect(isSafe, request.startVersion, problem);
    } else if (method === "KvCheckTxnStatus" && request.callerStartTs > 0n) {
      const isIssued =
        request.currentTs === MAX_TIMESTAMP || this.#timestamps.has(request.currentTs);
      this.#expect(
        isIssued,
        request.lockTs,
        "judges a lock's expiry by a time that is not from PD",
      );
    } else if (method === "KvResolveLock") {
      const single = { txn: request.startVersion, status: request.commitVersion };
      for (const one of [single, ...request.txnInfos]) this.#checkResolve(one);
    } else if (method === "KvGet" || method === "KvBatchGet" || method === "KvScan")
      this.#checkRead(request.context, request.version);
  }

  onEvent(event: ClientEvent): void {
    if (event.message === "committed") {
      const isKnown = this.#of(event.startTs).hasCommitted((ts) => ts === event.commitTs);
      this.#expect(isKnown, event.startTs, "reports a commit that no reply has confirmed");
    } else if (event.message === "not committed" && event.reason !== "undetermined") {
      const problem = "reports a failure while the primary may be committed";
      this.#expect(this.#of(event.startTs).commitsSent === 0, event.startTs, problem);
    }
  }

  onAnswer({ method, request }: TikvCall, answer: Answer<TikvReply>): void {
    if (!answer.ok && answer.reason !== "refused" && answer.isUnsent !== true) return;
    const response = answer.ok ? answer.reply.response : undefined;
    if (response === undefined || ("regionError" in response && response.regionError)) {
      const known = method === "KvCommit" ? this.#of(request.startVersion) : undefined;
      if (known !== undefined && known.commitsSent > 0) known.commitsSent -= 1;
    } else if (method === "KvPrewrite") this.#onPrewrite(request, response as kv.PrewriteResponse);
    else if (method === "KvCommit") {
      const known = this.#of(request.startVersion);
      const { error, commitVersion } = response as kv.CommitResponse;
      if (error !== undefined) known.commitsSent = 0;
      else known.commitTimestamps.add(commitVersion || request.commitVersion);
    } else if (method === "KvBatchRollback") {
      if ((response as kv.BatchRollbackResponse).error === undefined)
        this.#of(request.startVersion).commitsSent = 0;
    } else if (method === "KvCheckTxnStatus")
      this.#onStatus(request, response as kv.CheckTxnStatusResponse);
    else if (method === "KvCheckSecondaryLocks")
      this.#onSecondaries(request, response as kv.CheckSecondaryLocksResponse);
  }

  #checkCommit({ startVersion: startTs, commitVersion, keys }: kv.CommitRequest): void {
    const known = this.#of(startTs);
    if (known.hasCommitted((ts) => ts === commitVersion)) return;
    const isPrimary = keys.some((key) => key === known.primary);
    this.#expect(isPrimary, startTs, "commits a secondary key before the commit is decided");
    const isPrewritten = known.unacknowledged.size === 0;
    this.#expect(isPrewritten, startTs, "commits before all prewrites are acknowledged");
    const isFresh = (this.#timestamps.get(commitVersion) ?? 0) > known.prewrittenAt;
    this.#expect(
      isFresh,
      startTs,
      "commits at a timestamp that was not requested after its prewrites",
    );
    known.commitsSent += 1;
  }

  /** Only for transactions that the client has asked about: workloads also forge this request. */
  #checkResolve({ txn, status }: Pick<kv.TxnInfo, "txn" | "status">): void {
    const known = this.#transactions.get(txn);
    if (known === undefined) return;
    const isKnown = status === 0n ? known.isRolledBack : known.hasCommitted((ts) => ts === status);
    this.#expect(isKnown, txn, "resolves a lock with a status that it has not received");
  }

  #checkRead(context: kv.Context | undefined, readTs: bigint): void {
    for (const startTs of context?.committedLocks ?? []) {
      const isVisible = this.#of(startTs).hasCommitted((ts) => ts <= readTs);
      this.#expect(isVisible, startTs, "reads a lock that is not known to be in its snapshot");
    }
    for (const startTs of context?.resolvedLocks ?? []) {
      const known = this.#of(startTs);
      const isLater = known.pushedTo >= readTs || known.hasCommitted((ts) => ts > readTs);
      // A validation passes the locks of its own transaction.
      const mayPass = isLater || known.isRolledBack || known.primary !== undefined;
      this.#expect(mayPass, startTs, "passes a lock that may commit into its snapshot");
    }
  }

  #onPrewrite(request: kv.PrewriteRequest, response: kv.PrewriteResponse): void {
    if (response.errors.length > 0) return;
    const known = this.#of(request.startVersion);
    known.prewrittenAt = this.#timestampRequests;
    if (response.onePcCommitTs > 0n) known.commitTimestamps.add(response.onePcCommitTs);
    for (const { key } of request.mutations) {
      known.unacknowledged.delete(key);
      known.locks.set(key, response.minCommitTs);
      if (request.useAsyncCommit && key === known.primary)
        known.asyncKeys = [key, ...request.secondaries];
    }
  }

  #onStatus(request: kv.CheckTxnStatusRequest, response: kv.CheckTxnStatusResponse): void {
    const known = this.#of(request.lockTs);
    const { error, commitVersion, lockTtl, lockInfo, action } = response;
    if (error !== undefined) return;
    if (commitVersion > 0n) known.commitTimestamps.add(commitVersion);
    else if (lockTtl === 0) known.isRolledBack ||= ROLLED_BACK.includes(action);
    else if (action === kv.Action.MinCommitTSPushed && request.callerStartTs > known.pushedTo)
      known.pushedTo = request.callerStartTs;
    if (lockInfo?.useAsyncCommit !== true) return;
    known.locks.set(request.primaryKey, lockInfo.minCommitTs);
    known.asyncKeys = [request.primaryKey, ...lockInfo.secondaries];
  }

  #onSecondaries(
    request: kv.CheckSecondaryLocksRequest,
    { error, locks, commitTs }: kv.CheckSecondaryLocksResponse,
  ): void {
    const known = this.#of(request.startVersion);
    if (error !== undefined) return;
    if (commitTs > 0n) known.commitTimestamps.add(commitTs);
    else if (locks.length < request.keys.length) known.isRolledBack = true;
    for (const lock of locks)
      known.locks.set(lock.key, lock.useAsyncCommit ? lock.minCommitTs : 0n);
  }

  #of(startTs: bigint): Knowledge {
    return this.#transactions.getOrInsertComputed(startTs, () => new Knowledge());
  }
}

/** After the other actions, a pessimistic transaction can still commit. */
const ROLLED_BACK: readonly kv.Action[] = [
  kv.Action.NoAction,
  kv.Action.TTLExpireRollback,
  kv.Action.LockNotExistRollback,
];
