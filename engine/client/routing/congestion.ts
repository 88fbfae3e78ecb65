/**
 * Keeps an overloaded store from working only on calls that have expired. This decides which calls
 * need a permit (`call-permits.ts`), and how long they keep it. Without the option
 * `loadShedding`, it only counts the calls in flight.
 */
import type { KeyError } from "../../protocol/gen/kvrpcpb.ts";
import type { TikvCall, TikvReply } from "../../protocol/services.ts";
import type { Backoff } from "../calls/backoff.ts";
import { Ending } from "../calls/signals.ts";
import { startTsOf } from "../pd/leader-finder.ts";
import type { Answer, Ports } from "../ports.ts";
import {
  type CallEnd,
  CallPermits,
  heldBack,
  type Kind,
  KINDS,
  type Permit,
  type Target,
  type TransactionCalls,
} from "./call-permits.ts";
import type { CongestionWindow } from "./congestion-window.ts";
import type { Probes } from "./probes.ts";

/** A transaction without a call in flight loses its permit after this time, if others wait. */
const MAX_IDLE_MS = 1500;
const IDLE_CHECK_MS = 100;

/**
 * Undefined for a call that continues or ends a transaction with locks, which is never held back.
 * Other raw writes enter their window before they become requests.
 */
function kindOf({ method, request }: TikvCall): Kind | undefined {
  switch (method) {
    case "RawGet":
    case "RawGetKeyTTL":
    case "KvGet":
      return KINDS.get;
    case "RawBatchGet":
    case "KvBatchGet":
      return request.keys.length === 0 ? undefined : KINDS.scan;
    case "RawScan":
    case "KvScan":
      return KINDS.scan;
    case "RawCompareAndSwap":
      return KINDS.swap;
    case "KvPrewrite":
      return request.forUpdateTs === 0n ? KINDS.write : undefined;
    case "KvPessimisticLock":
      return request.isFirstLock && request.waitTimeout < 0n ? KINDS.lock : undefined;
    default:
      return undefined;
  }
}

function endOfCall(answer: Answer<TikvReply> | undefined): CallEnd {
  if (answer?.ok !== true) return "other";
  const { regionError } = answer.reply.response as { readonly regionError?: unknown };
  return regionError === undefined ? "served" : "other";
}

function meetsLock({ response }: TikvReply): boolean {
  const { error, errors, pairs } = response as {
    readonly error?: KeyError;
    readonly errors?: readonly KeyError[];
    readonly pairs?: readonly { readonly error?: KeyError }[];
  };
  const first = error ?? errors?.[0] ?? pairs?.find((pair) => pair.error !== undefined)?.error;
  return first?.locked !== undefined;
}

/**
 * A replica read has a time limit of its own, after which the leader is asked. A refusal counts as
 * a result, because a replica that lags may give nothing else.
 */
export function endOfReplicaRead(answer: Answer<TikvReply>): CallEnd {
  if (answer.ok) return "served";
  return answer.reason === "lost" ? "expired" : "other";
}

interface RunningTransaction extends TransactionCalls {
  permit: Permit | undefined;
  /** Set while one of its calls waits for the permit. */
  decided: Ending | undefined;
  isAdmitted: boolean;
  /** Its reads, locks and prewrites in flight, and when the last one ended. */
  calls: number;
  idleSinceMs: number;
  /** Whether its caller has given up while one of these was unanswered. */
  hasExpired: boolean;
}

/** `hasWaited` tells that the route may have changed. */
type Send<T> = (hasWaited: boolean) => Promise<T>;

export class Congestion {
  readonly #ports: Ports;
  readonly permits: CallPermits;
  /** By start timestamp. */
  readonly #transactions = new Map<bigint | undefined, RunningTransaction>();
  #nextIdleCheckMs = -Infinity;
  readonly #shedsLoad: boolean;
  /** By store id: the calls in flight of a client that takes no permits. */
  readonly #unlimited = new Map<number, number>();

  constructor(ports: Ports, probes: Probes) {
    this.#ports = ports;
    this.permits = new CallPermits(ports, probes);
    this.#shedsLoad = ports.loadShedding === true;
  }

  inFlight(storeId: number): number {
    return this.#unlimited.get(storeId) ?? this.permits.inFlight(storeId);
  }

  /** Whether a replica read should go to the leader at once. */
  diverts(target: Target, call: TikvCall, timeoutMs: number): boolean {
    return this.#shedsLoad && this.permits.diverts(target, kindOf(call) ?? KINDS.scan, timeoutMs);
  }

  /**
   * The first call of this transaction takes one permit for all its calls. Otherwise a store would
   * spend its time on the reads of transactions whose commits then expire.
   */
  beginTransaction(startTs: bigint): void {
    if (!this.#shedsLoad) return;
    this.#transactions.set(startTs, {
      permit: undefined,
      decided: undefined,
      isAdmitted: false,
      calls: 0,
      idleSinceMs: Infinity,
      idleMs: 0,
      hasOnlyRead: true,
      hasExpired: false,
    });
  }

  /** A timeout behind a lock or in the caller's own code says nothing about the store's queue. */
  endTransaction(startTs: bigint, end: CallEnd): void {
    const transaction = this.#transactions.get(startTs);
    this.#transactions.delete(startTs);
    if (transaction?.permit === undefined) return;
    const { permit, hasExpired } = transaction;
    transaction.idleMs = this.#idleMsOf(transaction);
    this.permits.release(permit, end === "other" && hasExpired ? "expired" : end, transaction);
  }

  #idleMsOf({ calls, idleMs, idleSinceMs }: RunningTransaction): number {
    return calls > 0 ? idleMs : idleMs + Math.max(0, this.#ports.clock.nowMs() - idleSinceMs);
  }

  /** Sends `call` in its turn. */
  send<T extends Answer<TikvReply> | undefined>(
    backoff: Backoff,
    target: Target,
    call: TikvCall,
    send: Send<T>,
    endOf: (answer: T) => CallEnd = endOfCall,
  ): Promise<T> {
    // An embedded database shares its thread with its callers, so no queue grows between them.
    if (this.#ports.direct !== undefined) return send(false);
    if (!this.#shedsLoad) return this.#countUnlimited(target.peer.storeId, send(false));
    const kind = kindOf(call);
    const startTs = this.#transactions.size === 0 ? undefined : startTsOf(call);
    const transaction = this.#transactions.get(startTs);
    if (transaction === undefined)
      return kind === undefined ? send(false) : this.run(backoff, target, kind, send, endOf);
    if (call.method === "KvPessimisticLock" && call.request.waitTimeout > 0n) return send(false);
    transaction.hasOnlyRead &&= kind === KINDS.get || kind === KINDS.scan;
    const counted = (hasWaited: boolean): Promise<T> =>
      this.#count(backoff, transaction, send(hasWaited));
    if (kind === undefined) return counted(false);
    const turn = transaction.isAdmitted
      ? undefined
      : this.#admit(backoff, target, startTs, transaction);
    // Without a limit, it has been admitted at once.
    return transaction.isAdmitted ? counted(false) : turn!.then(() => counted(true));
  }

  #countUnlimited<T>(storeId: number, answering: Promise<T>): Promise<T> {
    const counts = this.#unlimited;
    counts.set(storeId, (counts.get(storeId) ?? 0) + 1);
    const onEnd = (): unknown => counts.set(storeId, counts.get(storeId)! - 1);
    void answering.then(onEnd, onEnd);
    return answering;
  }

  /** Calls `send` in its turn. Only for a client that sheds load. */
  async run<T>(
    backoff: Backoff,
    target: Target,
    kind: Kind,
    send: Send<T>,
    endOf: (result: T) => CallEnd,
  ): Promise<T> {
    const taking = this.permits.take(backoff, target, kind);
    const permit = "window" in taking ? taking : await taking;
    let end: CallEnd = "other";
    try {
      const result = await send(permit !== taking);
      end = endOf(result);
      return result;
    } finally {
      this.permits.release(permit, end === "other" && backoff.isAbandoned ? "expired" : end);
    }
  }

  #count<T extends Answer<TikvReply> | undefined>(
    backoff: Backoff,
    transaction: RunningTransaction,
    answering: Promise<T>,
  ): Promise<T> {
    transaction.idleMs = this.#idleMsOf(transaction);
    transaction.calls += 1;
    const onEnd = (answer?: T): void => {
      transaction.calls -= 1;
      transaction.idleSinceMs = this.#ports.clock.nowMs();
      transaction.hasExpired ||= answer?.ok === false && backoff.isAbandoned;
      const { permit } = transaction;
      if (answer?.ok !== true || permit === undefined) return;
      if (!meetsLock(answer.reply)) return this.#keepOneCall(permit.window);
      // From now on its time depends on the lock's holder.
      transaction.permit = undefined;
      this.permits.release(permit, "other");
    };
    void answering.then(onEnd, () => onEnd());
    return answering;
  }

  /**
   * Frees a permit if no holder has a call in flight. They may all wait for nested transactions.
   */
  #keepOneCall(window: CongestionWindow): void {
    if (window.limit === Infinity) return;
    let idle: RunningTransaction | undefined;
    for (const transaction of this.#transactions.values()) {
      if (transaction.permit?.window !== window) continue;
      if (transaction.calls > 0) return;
      if (window.counted.has(transaction.permit.call)) idle ??= transaction;
    }
    if (idle !== undefined) this.permits.passOn(idle.permit!);
  }

  /** Transactions that wait for their own code must not keep others from a store. */
  #releaseIdle(): void {
    const nowMs = this.#ports.clock.nowMs();
    if (nowMs < this.#nextIdleCheckMs) return;
    this.#nextIdleCheckMs = nowMs + IDLE_CHECK_MS;
    for (const transaction of this.#transactions.values()) {
      const { permit, calls, idleSinceMs } = transaction;
      if (permit === undefined || permit.window.limit === Infinity || calls > 0) continue;
      if (nowMs - idleSinceMs < Math.min(permit.window.patienceMs, MAX_IDLE_MS)) continue;
      transaction.permit = undefined;
      this.permits.release(permit, "other");
    }
  }

  async #admit(
    backoff: Backoff,
    target: Target,
    startTs: bigint | undefined,
    transaction: RunningTransaction,
  ): Promise<void> {
    while (transaction.decided !== undefined) {
      const { decided } = transaction;
      await backoff.waitFor(decided);
      if (!decided.aborted) heldBack(backoff, target);
      if (transaction.isAdmitted) return;
    }
    const decided = (transaction.decided = new Ending());
    try {
      const taking = this.permits.take(backoff, target, KINDS.transaction);
      if (!("window" in taking)) this.#releaseIdle();
      const permit = "window" in taking ? taking : await taking;
      if (this.#transactions.has(startTs)) transaction.permit = permit;
      else this.permits.release(permit, "other");
      // Without a signal, a later call may have less time than this one.
      transaction.isAdmitted = permit.isCounted || backoff.signal !== undefined;
    } finally {
      transaction.decided = undefined;
      decided.abort();
    }
  }
}
