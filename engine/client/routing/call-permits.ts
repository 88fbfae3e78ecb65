/**
 * Gives out the permits of the congestion windows. Calls beyond a window wait in the client, and
 * the newest goes first because it has the most time left. The others fail without being sent.
 */
import { Background, FAILOVER_MS } from "../calls/background.ts";
import type { Backoff } from "../calls/backoff.ts";
import { Limiter, type Waiter } from "../calls/limiter.ts";
import { eitherOf, Ending } from "../calls/signals.ts";
import { causedBy, ClientError } from "../errors.ts";
import type { Clock, Ports } from "../ports.ts";
import { CongestionWindow, type SentCall } from "./congestion-window.ts";
import { PROBE_MS, type Probes } from "./probes.ts";
import type { Route } from "./regions.ts";

/** A caller that waits this many times as long as those that gave up is not held back. */
const PATIENT = 1.5;
/** Diverted reads do not wait, so they show for this long that their window is still needed. */
const DIVERTED_MS = 15_000;
/** A slow peer keeps its window at least this long, so that calls can expire in it. */
const PEER_WINDOW_MS = 30_000;
/** Beyond this number, the oldest slow peer returns to its store's window. */
const MAX_PEER_WINDOWS = 1024;

/** Each kind has its own window, because a store may answer one kind while another is queued. */
export const KINDS = { get: 0, scan: 1, write: 2, swap: 3, lock: 4, transaction: 5 } as const;
export type Kind = (typeof KINDS)[keyof typeof KINDS];
const ALL_KINDS = Object.values(KINDS);

/** Only a result and an expiry say anything about the store's queue. */
export type CallEnd = "served" | "expired" | "other";

export type Target = Pick<Route, "region" | "peer">;

export interface Permit {
  readonly window: CongestionWindow;
  readonly target: Target;
  readonly kind: Kind;
  readonly call: SentCall;
  /** False for a call that has gone ahead of the limit. */
  readonly isCounted: boolean;
}

export interface TransactionCalls {
  /** The time in which it had no call in flight. */
  idleMs: number;
  hasOnlyRead: boolean;
}

export class CallPermits {
  readonly #clock: Clock;
  readonly #probes: Probes;
  readonly #probing: Background<CongestionWindow>;
  readonly #limiter = new Limiter<CongestionWindow>(Infinity);
  readonly #storeWindows = new Map<number, CongestionWindow>();
  /** For the regions that are slow while their store is not. */
  readonly #peerWindows = new Map<number, CongestionWindow>();

  constructor(ports: Ports, probes: Probes) {
    this.#clock = ports.clock;
    this.#probes = probes;
    this.#probing = new Background(ports, FAILOVER_MS);
  }

  /** The calls of all kinds that are in flight at the store. */
  inFlight(storeId: number): number {
    return this.#windowsOf(storeId).reduce((sum, one) => sum + this.#limiter.taken(one), 0);
  }

  holdsBack(storeId: number): boolean {
    return this.#windowsOf(storeId).some((window) => this.#limiter.hasWaiters(window));
  }

  /**
   * Whether a replica read should go to the leader at once: the window is full, and its reads have
   * expired only after `timeoutMs`, so their callers have then asked the leader anyway.
   */
  diverts(target: Target, kind: Kind, timeoutMs: number): boolean {
    const nowMs = this.#clock.nowMs();
    const window = this.#windowOf(target, kind, nowMs);
    if (window.patienceMs < timeoutMs || !this.#isFull(window)) return false;
    if (!window.late.mayInclude(target.region.id)) return false;
    window.prolong(nowMs, DIVERTED_MS);
    return true;
  }

  /** Returns a promise only if the window is full. */
  take(backoff: Backoff, target: Target, kind: Kind): Permit | Promise<Permit> {
    const [regionId, arrivedMs] = [target.region.id, this.#clock.nowMs()];
    const window = this.#windowOf(target, kind, arrivedMs);
    const permitAt = (nowMs: number, isCounted: boolean): Permit => {
      const call = window.onSend(regionId, arrivedMs, nowMs, this.#limiter.taken(window));
      if (isCounted) window.counted.add(call);
      return { window, target, kind, call, isCounted };
    };
    if (this.#isFull(window)) this.#uncountPatient(window, arrivedMs);
    if (this.#isFull(window) && window.exempts(regionId, arrivedMs))
      return permitAt(arrivedMs, false);
    const waiter = this.#limiter.enter(window, "first", Math.floor(window.limit));
    if (waiter === undefined) return permitAt(arrivedMs, true);
    return this.#awaitTurn(backoff, target, window, waiter).then((hasPermit) =>
      permitAt(this.#clock.nowMs(), hasPermit),
    );
  }

  release(permit: Permit, end: CallEnd, transaction?: TransactionCalls): void {
    const { window, kind, call } = permit;
    const idleMs = transaction?.idleMs ?? 0;
    const isRead = transaction?.hasOnlyRead ?? (kind === KINDS.get || kind === KINDS.scan);
    if (end === "served") window.onReply(call, this.#clock.nowMs(), idleMs);
    else if (end === "expired" && window.onExpiry(call, this.#clock.nowMs(), isRead))
      this.#probing.start(window, (backoff) => this.#probe(backoff, permit));
    this.#limiter.setLimit(window, Math.floor(window.limit));
    this.#uncount(window, call);
  }

  /** Tells calls that are slow by themselves from a stall, and finds the end of the stall. */
  async #probe(backoff: Backoff, { window, target, call }: Permit): Promise<void> {
    const clock = this.#clock;
    for (let timeoutMs = Math.ceil(window.promptMs); !backoff.hasEnded;) {
      const sentMs = clock.nowMs();
      const reply = await this.#probes.ask(target.region, target.peer, timeoutMs);
      const nowMs = clock.nowMs();
      window.onProbe(reply !== undefined && nowMs - sentMs <= window.promptMs, call, nowMs);
      this.#limiter.setLimit(window, Math.floor(window.limit));
      // A refused connection fails at once.
      if (reply === undefined)
        await clock.sleep(Math.max(0, sentMs + timeoutMs - nowMs), undefined);
      if (!window.isStalled(clock.nowMs())) return;
      timeoutMs = Math.max(timeoutMs, PROBE_MS);
    }
  }

  /** Returns false if the caller is patient, and so goes without a permit. */
  async #awaitTurn(
    backoff: Backoff,
    target: Target,
    window: CongestionWindow,
    waiter: Waiter,
  ): Promise<boolean> {
    const [{ signal, leftMs }, { patienceMs }, clock] = [backoff, window, this.#clock];
    const [arrivedMs, holdMs] = [clock.nowMs(), PATIENT * patienceMs];
    const isHurried = leftMs <= holdMs;
    if (!isHurried && signal === undefined) {
      waiter.leave();
      return false;
    }
    if (isHurried) window.prolong(arrivedMs);
    // A signal does not tell when it will be aborted, so the other callers' deadline is assumed.
    const deadlineMs = arrivedMs + (isHurried ? leftMs : patienceMs);
    const hold = (until: Ending): Promise<void> =>
      isHurried
        ? backoff.waitFor(until)
        : clock.sleep(Math.max(0, arrivedMs + holdMs - clock.nowMs()), eitherOf(until, signal));
    await hold(waiter);
    waiter.leave();
    if (waiter.aborted) {
      if (window.limit === Infinity || clock.nowMs() + window.usualMs < deadlineMs) return true;
      // It would expire in flight, so a newer call gets the permit.
      this.#limiter.release(window);
      await hold(new Ending());
    }
    if (!backoff.isAbandoned) return false;
    // Patient callers do not prolong the limit, or they would keep delaying each other.
    if (!isHurried) window.prolong(arrivedMs);
    return heldBack(backoff, target);
  }

  /** Lets the next call go, while the holder goes on and still reports its end. */
  passOn(permit: Permit): void {
    this.#uncount(permit.window, permit.call);
  }

  /** Long calls of patient callers could otherwise fill the window of an idle store for ever. */
  #uncountPatient(window: CongestionWindow, nowMs: number): void {
    for (const call of window.counted) {
      if (nowMs - call.sentMs <= PATIENT * window.patienceMs) return;
      this.#uncount(window, call);
    }
  }

  #uncount(window: CongestionWindow, call: SentCall): void {
    if (window.counted.delete(call)) this.#limiter.release(window);
  }

  #isFull(window: CongestionWindow): boolean {
    return this.#limiter.taken(window) + 1 > window.limit;
  }

  #windowOf({ region, peer }: Target, kind: Kind, nowMs: number): CongestionWindow {
    const [storeKey, peerKey] = [keyOf(peer.storeId, kind), keyOf(peer.id, kind)];
    let own = this.#peerWindows.get(peerKey);
    if (own !== undefined && !own.endIfQuiet(nowMs)) return own;
    if (own !== undefined) this.#peerWindows.delete(peerKey);

    let shared = this.#storeWindows.get(storeKey);
    if (shared === undefined) this.#storeWindows.set(storeKey, (shared = new CongestionWindow()));
    if (shared.endIfQuiet(nowMs)) this.#limiter.setLimit(shared, Infinity);
    if (!shared.late.isSlowByItself(region.id)) return shared;

    shared.late.forget(region.id);
    this.#peerWindows.set(
      peerKey,
      (own = new CongestionWindow(shared.late.overtakenMs(region.id))),
    );
    own.prolong(nowMs, PEER_WINDOW_MS);
    if (this.#peerWindows.size > MAX_PEER_WINDOWS)
      this.#peerWindows.delete(this.#peerWindows.keys().next().value!);
    return own;
  }

  #windowsOf(storeId: number): readonly CongestionWindow[] {
    return ALL_KINDS.flatMap((kind) => this.#storeWindows.get(keyOf(storeId, kind)) ?? []);
  }
}

const keyOf = (id: number, kind: Kind): number => id * ALL_KINDS.length + kind;

/** Throws the error of a call that was never sent. */
export function heldBack(backoff: Backoff, { peer: { storeId } }: Target): never {
  const { signal } = backoff;
  const cause = `store ${storeId} does not keep up with its calls, so the client held this one back`;
  if (signal?.aborted === true)
    throw causedBy(signal, new ClientError("cancelled", `cancelled: ${cause}`));
  backoff.noteFailure(cause);
  return backoff.giveUp();
}
