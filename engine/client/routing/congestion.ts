/**
 * Keeps an overloaded store from working only on calls that have expired. Calls beyond a peer's
 * window wait in the client, and the newest goes first because it has the most time left. The
 * others fail without being sent.
 */
import type { Peer } from "../../protocol/gen/metapb.ts";
import type { TikvCall, TikvReply } from "../../protocol/services.ts";
import type { Backoff } from "../calls/backoff.ts";
import { Limiter, type Waiter } from "../calls/limiter.ts";
import { eitherOf, Ending } from "../calls/signals.ts";
import { causedBy, ClientError } from "../errors.ts";
import { CongestionWindow, type SentCall } from "./congestion-window.ts";
import type { Answer, Ports } from "../ports.ts";
import { startTsOf } from "../pd/leader-finder.ts";

/** A caller that waits this many times as long as those that gave up is not held back. */
const PATIENT = 1.5;
/** A limit ends when less than this share of it is in use. */
const UNUSED_SHARE = 1 / 4;
/** Diverted reads do not wait, so they show for this long that their window is still needed. */
const KEPT_MS = 15_000;
/** A transaction without a call in flight loses its permit after this time, if others wait. */
const MAX_IDLE_MS = 1500;
const IDLE_CHECK_MS = 100;

/** Each kind has its own window, because a store may answer one kind while another is queued. */
export const KINDS = { get: 0, scan: 1, write: 2, swap: 3, lock: 4, transaction: 5 } as const;
export type Kind = (typeof KINDS)[keyof typeof KINDS];
const KIND_COUNT = Object.keys(KINDS).length;

/**
 * Undefined for a call that continues or ends a transaction with locks, which is never held back.
 * Raw puts and deletes enter their window before they become requests.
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

/** Only a result and an expiry say anything about the peer's queue. */
export type CallEnd = "served" | "expired" | "other";

function endOfCall(answer: Answer<TikvReply> | undefined): CallEnd {
  if (answer?.ok !== true) return "other";
  const { regionError } = answer.reply.response as { readonly regionError?: unknown };
  return regionError === undefined ? "served" : "other";
}

/** A replica read has a time limit of its own, after which the leader is asked. */
export const endOfReplicaRead = (answer: Answer<TikvReply>): CallEnd =>
  !answer.ok && answer.reason === "lost" ? "expired" : endOfCall(answer);

interface Permit {
  readonly id: number;
  readonly window: CongestionWindow;
  readonly call: SentCall;
  /** False for a patient caller, which has gone ahead of the limit. */
  readonly isCounted: boolean;
}

interface RunningTransaction {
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
  readonly #permits = new Limiter(Infinity);
  /** A window ends with its last call. */
  readonly #windows = new Map<number, CongestionWindow>();
  /** By start timestamp. */
  readonly #transactions = new Map<bigint | undefined, RunningTransaction>();
  #nextIdleCheckMs = -Infinity;

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  /** The calls of all kinds that are in flight at the peer. */
  inFlight(peer: Peer): number {
    return Object.values(KINDS).reduce<number>(
      (sum, kind) => sum + this.#permits.taken(idOf(peer, kind)),
      0,
    );
  }

  /**
   * Whether a replica read should go to the leader at once: the window of `peer` is full, and its
   * reads have expired only after `timeoutMs`, so their callers have then asked the leader anyway.
   */
  diverts(peer: Peer, call: TikvCall, timeoutMs: number): boolean {
    const id = idOf(peer, kindOf(call) ?? KINDS.scan);
    const window = this.#windows.get(id);
    if (window === undefined || window.patienceMs < timeoutMs) return false;
    if (this.#permits.taken(id) + 1 <= window.limit) return false;
    window.keptUntilMs = this.#ports.clock.nowMs() + KEPT_MS;
    return true;
  }

  /**
   * The first call of this transaction takes one permit for all its calls. Otherwise a store would
   * spend its time on the reads of transactions whose commits then expire.
   */
  beginTransaction(startTs: bigint): void {
    this.#transactions.set(startTs, {
      permit: undefined,
      decided: undefined,
      isAdmitted: false,
      calls: 0,
      idleSinceMs: Infinity,
      hasExpired: false,
    });
  }

  /** A timeout behind a lock or in the caller's own code says nothing about the store's queue. */
  endTransaction(startTs: bigint, end: CallEnd): void {
    const { permit, hasExpired = false } = this.#transactions.get(startTs) ?? {};
    this.#transactions.delete(startTs);
    this.#release(permit, end === "other" && hasExpired ? "expired" : end);
  }

  /** Sends `call` in its turn. */
  send<T extends Answer<TikvReply> | undefined>(
    backoff: Backoff,
    peer: Peer,
    call: TikvCall,
    send: Send<T>,
    endOf: (answer: T) => CallEnd = endOfCall,
  ): Promise<T> {
    const kind = kindOf(call);
    // An embedded database shares its thread with its callers, so no queue grows between them.
    if (this.#ports.direct !== undefined) return send(false);
    const startTs = this.#transactions.size === 0 ? undefined : startTsOf(call);
    const transaction = this.#transactions.get(startTs);
    if (transaction === undefined)
      return kind === undefined ? send(false) : this.run(backoff, peer, kind, send, endOf);
    if (call.method === "KvPessimisticLock" && call.request.waitTimeout > 0n) return send(false);
    const counted = (hasWaited: boolean): Promise<T> =>
      this.#count(backoff, transaction, send(hasWaited));
    if (kind === undefined) return counted(false);
    const turn = transaction.isAdmitted
      ? undefined
      : this.#admit(backoff, peer, startTs, transaction);
    // Without a limit, it has been admitted at once.
    return transaction.isAdmitted ? counted(false) : turn!.then(() => counted(true));
  }

  /** Calls `send` in its turn. */
  async run<T>(
    backoff: Backoff,
    peer: Peer,
    kind: Kind,
    send: Send<T>,
    endOf: (result: T) => CallEnd,
  ): Promise<T> {
    const taking = this.#take(backoff, peer, kind);
    const permit = "window" in taking ? taking : await taking;
    let end: CallEnd = "other";
    try {
      const result = await send(permit !== taking);
      end = endOf(result);
      return result;
    } finally {
      this.#release(permit, end === "other" && backoff.isAbandoned ? "expired" : end);
    }
  }

  #count<T extends Answer<TikvReply> | undefined>(
    backoff: Backoff,
    transaction: RunningTransaction,
    answering: Promise<T>,
  ): Promise<T> {
    transaction.calls += 1;
    const onEnd = (answer?: T): void => {
      transaction.calls -= 1;
      transaction.idleSinceMs = this.#ports.clock.nowMs();
      transaction.hasExpired ||= answer?.ok === false && backoff.isAbandoned;
    };
    void answering.then(onEnd, () => onEnd());
    return answering;
  }

  /** Transactions that wait for a lock or for their own code must not keep others from a store. */
  #releaseIdle(): void {
    const nowMs = this.#ports.clock.nowMs();
    if (nowMs < this.#nextIdleCheckMs) return;
    this.#nextIdleCheckMs = nowMs + IDLE_CHECK_MS;
    for (const transaction of this.#transactions.values()) {
      const { permit, calls, idleSinceMs } = transaction;
      if (permit === undefined || permit.window.limit === Infinity || calls > 0) continue;
      if (nowMs - idleSinceMs < Math.min(permit.window.patienceMs, MAX_IDLE_MS)) continue;
      transaction.permit = undefined;
      this.#release(permit, "other");
    }
  }

  async #admit(
    backoff: Backoff,
    peer: Peer,
    startTs: bigint | undefined,
    transaction: RunningTransaction,
  ): Promise<void> {
    while (transaction.decided !== undefined) {
      const { decided } = transaction;
      await backoff.waitFor(decided);
      if (!decided.aborted) heldBack(backoff, peer);
      if (transaction.isAdmitted) return;
    }
    const decided = (transaction.decided = new Ending());
    try {
      const taking = this.#take(backoff, peer, KINDS.transaction);
      if (!("window" in taking)) this.#releaseIdle();
      const permit = "window" in taking ? taking : await taking;
      if (this.#transactions.has(startTs)) transaction.permit = permit;
      else this.#release(permit, "other");
      // Without a signal, a later call may have less time than this one.
      transaction.isAdmitted = permit.isCounted || backoff.signal !== undefined;
    } finally {
      transaction.decided = undefined;
      decided.abort();
    }
  }

  #take(backoff: Backoff, peer: Peer, kind: Kind): Permit | Promise<Permit> {
    const { clock } = this.#ports;
    const id = idOf(peer, kind);
    const [known, arrivedMs] = [this.#windows.get(id), clock.nowMs()];
    const isKept = known && (this.#permits.taken(id) > 0 || arrivedMs < known.keptUntilMs);
    const window = isKept === true ? known : new CongestionWindow();
    this.#windows.set(id, window);
    const permitAt = (nowMs: number, isCounted: boolean): Permit => ({
      isCounted,
      id,
      window,
      call: window.onSend(arrivedMs, nowMs, this.#permits.taken(id)),
    });
    const waiter = this.#permits.enter(id, "first", Math.floor(window.limit));
    if (waiter === undefined) return permitAt(arrivedMs, true);
    return awaitTurn(backoff, peer, window, waiter).then((hasPermit) =>
      permitAt(clock.nowMs(), hasPermit),
    );
  }

  #release(permit: Permit | undefined, end: CallEnd): void {
    if (permit === undefined) return;
    const [{ id, window, call }, permits] = [permit, this.#permits];
    const nowMs = this.#ports.clock.nowMs();
    if (end === "served") window.onReply(call, nowMs);
    else if (end === "expired") window.onExpiry(call, nowMs);
    if (!permit.isCounted) return;
    const isWanted = nowMs < window.keptUntilMs || permits.hasWaiters(id);
    if (!isWanted && permits.taken(id) < window.limit * UNUSED_SHARE) window.limit = Infinity;
    permits.release(id, Math.floor(window.limit));
    if (!isWanted && permits.taken(id) === 0) this.#windows.delete(id);
  }
}

const idOf = (peer: Peer, kind: Kind): number => peer.id * KIND_COUNT + kind;

/** Returns false if the caller is patient, and so goes without a permit. */
async function awaitTurn(
  backoff: Backoff,
  peer: Peer,
  { patienceMs }: CongestionWindow,
  waiter: Waiter,
): Promise<boolean> {
  const { signal, leftMs, ports } = backoff;
  const holdMs = PATIENT * patienceMs;
  if (leftMs <= holdMs) await backoff.waitFor(waiter);
  // A signal does not tell when it will be aborted.
  else if (signal !== undefined) await ports.clock.sleep(holdMs, eitherOf(waiter, signal));
  waiter.leave();
  if (waiter.aborted || !backoff.isAbandoned) return waiter.aborted;
  return heldBack(backoff, peer);
}

/** Throws the error of a call that was never sent. */
function heldBack(backoff: Backoff, { storeId }: Peer): never {
  const { signal } = backoff;
  const cause = `store ${storeId} does not keep up with the calls to the region, so the client held this one back`;
  if (signal?.aborted === true)
    throw causedBy(signal, new ClientError("cancelled", `cancelled: ${cause}`));
  backoff.noteFailure(cause);
  return backoff.giveUp();
}
