/**
 * One budget for the bytes of all requests of a server (docs/design/requests.md#memory).
 *
 * A stream's window lets its client send a little unasked. A message beyond that window first
 * reserves its whole length, and only then gets the window for the rest. Its bytes then count until
 * the last request that points into them has left its queue and its state machine.
 *
 * Messages that wait are granted in order. But client-go sends commits behind large prewrites on
 * one stream. So a stream that has waited for up to a second may use more of the budget, and its
 * writes are refused there: the stream moves on, and the bytes are free again.
 */
import { assert } from "../../engine/base/assert.ts";
import type { Hold } from "../../engine/service/ports.ts";
import { inMicrotask } from "../microtask.ts";

/** The initial window of HTTP/2, which a client may use before it has heard from the server. */
export const BASE_WINDOW_BYTES = 65_535;
/** What a busy stream gets in advance, so that a distant client need not wait for each message. */
export const WIDE_WINDOW_BYTES: number = 1 << 20;

/** The shares of the budget. The first six are for messages, and the others for windows. */
const SHARES = {
  /** A larger message counts as this much, so that it can be granted at all. */
  oneMessage: 3 / 8,
  granted: 4 / 8,
  /** Above this, new data is refused. */
  short: 5 / 8,
  /** Unless complete messages take no more than this: those in transit must not refuse them all. */
  working: 1 / 8,
  overdue: 6 / 8,
  /** Granted messages that have not arrived leave some of that to those that need no grant. */
  inTransit: 11 / 16,
  wideWindows: 1 / 16,
  /** The base windows of incomplete messages. Those that wait leave some for the small ones. */
  waitingWindows: 5 / 32,
  baseWindows: 6 / 32,
} as const;

/** Times are in ticks of this length, so that a pause of the process ends no call. */
export const TICK_MS = 500;
const OVERDUE_TICKS = 1;
const REFUSED_TICKS = 20;
/** While others need its memory, a sender must send a tenth of its message in this time. */
const STALLED_TICKS = 6;

/** The call to which a message comes. */
export interface Sender {
  /** Whether other requests can wait behind its message. */
  readonly isStream: boolean;
  /** The bytes of the message that have arrived. */
  readonly receivedBytes: number;
  /** Whether the server itself keeps it from sending. */
  readonly isHeldBack: boolean;
  /** The whole message may come now. */
  granted(): void;
  /** Must end the call. */
  refused(cause: "busy" | "stalled"): void;
}

/** A store's queue of requests that have arrived. */
export interface Queued {
  /** What waiting requests take beside the bytes of their messages. */
  overheadBytes(): number;
  /** Refuses the newest waiting writes, up to about this size. */
  refuseWrites(bytes: number): void;
}

/** A message that has begun to arrive. */
interface Arrival {
  readonly length: number;
  /** `within`: the window covers it. */
  state: "within" | "waiting" | "granted";
  /** What it counts among the windows. */
  windowBytes: number;
  /** Since its state began, or since its progress was last judged. */
  ticks: number;
  judgedBytes: number;
}

export class RequestMemory {
  readonly limitBytes: number;
  readonly #queued: Queued | undefined;
  /** In the order of their headers. */
  readonly #arrivals = new Map<Sender, Arrival>();
  readonly #waiting = new Map<Sender, Arrival>();
  #messageBytes = 0;
  /** The part of those that is granted and has not arrived. */
  #transitBytes = 0;
  #windowBytes = 0;
  #wideBytes = 0;
  #hasRefused = false;
  #isGrantDue = false;

  constructor(limitBytes: number, queued?: Queued) {
    this.limitBytes = limitBytes;
    this.#queued = queued;
  }

  get usedBytes(): number {
    return this.#messageBytes + this.#windowBytes + this.#wideBytes;
  }

  /** Whether the new data of a message that has just arrived must be refused. */
  lacksRoomFor(hold: Hold | undefined): boolean {
    if (!this.#isShort) return false;
    const isBusy = this.#excess(0, SHARES.working) > this.#transitBytes + (hold?.bytes ?? 0);
    return isBusy || this.#excess(0, SHARES.overdue) > 0;
  }

  get #isShort(): boolean {
    return this.#excess(0, SHARES.short) > 0;
  }

  /** Whether a stream may have the wide window. If so, it counts until `narrow`. */
  widen(): boolean {
    if (this.#wideBytes + WIDE_WINDOW_BYTES > this.limitBytes * SHARES.wideWindows) return false;
    this.#wideBytes += WIDE_WINDOW_BYTES;
    return true;
  }

  narrow(): void {
    this.#wideBytes -= WIDE_WINDOW_BYTES;
  }

  /**
   * A message of `length` bytes has begun. Its stream's window lets `allowedBytes` of it come
   * anyway, and `isWide` tells that those count already.
   */
  begin(sender: Sender, length: number, allowedBytes: number, isWide: boolean): void {
    assert(!this.#arrivals.has(sender), "a call receives one message at a time");
    const state = length <= allowedBytes ? "within" : "waiting";
    const windowBytes = isWide ? 0 : Math.min(length, allowedBytes);
    const arrival: Arrival = { length, state, windowBytes, ticks: 0, judgedBytes: 0 };
    this.#arrivals.set(sender, arrival);
    this.#windowBytes += windowBytes;
    if (state === "waiting") {
      // A batch of small requests can exceed a narrow window, and must not queue behind large ones.
      const mayPass = length <= WIDE_WINDOW_BYTES;
      const share = mayPass ? SHARES.overdue : SHARES.granted;
      const fits = this.#excess(length, share) <= 0 && this.#mayTravel(length);
      if (fits && (mayPass || this.#waiting.size === 0)) return this.#grant(sender, arrival);
      this.#waiting.set(sender, arrival);
    }
    const share = state === "waiting" ? SHARES.waitingWindows : SHARES.baseWindows;
    if (windowBytes > 0 && this.#windowBytes > this.limitBytes * share)
      this.#refuse(sender, "busy");
  }

  /** The message that has begun is complete, or its call has ended. */
  end(sender: Sender): void {
    const arrival = this.#arrivals.get(sender);
    if (arrival === undefined) return;
    this.#arrivals.delete(sender);
    this.#waiting.delete(sender);
    this.#windowBytes -= arrival.windowBytes;
    const granted = arrival.state === "granted" ? this.#chargeOf(arrival.length) : 0;
    this.#transitBytes -= granted;
    this.#count(-granted);
  }

  /** Counts a complete message whenever anything keeps it. */
  holdOf(length: number): Hold {
    const bytes = this.#chargeOf(length);
    let keepers = 0;
    return {
      bytes,
      keep: () => {
        if (keepers++ === 0) this.#count(bytes);
      },
      release: () => {
        if (--keepers === 0) this.#count(-bytes);
      },
    };
  }

  /** Every `TICK_MS`. */
  tick(): void {
    const isWanted = this.#waiting.size > 0 || this.#hasRefused || this.#isShort;
    this.#hasRefused = false;
    for (const [sender, arrival] of this.#arrivals) {
      arrival.ticks += 1;
      if (arrival.state === "waiting") {
        if (arrival.ticks > REFUSED_TICKS) this.#refuse(sender, "busy");
      } else if (arrival.ticks > STALLED_TICKS) {
        const isSlow = 10 * (sender.receivedBytes - arrival.judgedBytes) < arrival.length;
        arrival.ticks = 0;
        arrival.judgedBytes = sender.receivedBytes;
        if (isSlow && isWanted && !sender.isHeldBack) this.#refuse(sender, "stalled");
      }
    }
    this.#grantWaiting();
  }

  #grantWaiting(): void {
    this.#isGrantDue = false;
    for (const [sender, arrival] of this.#waiting) {
      if (arrival.ticks <= OVERDUE_TICKS) break;
      if (!sender.isStream) continue;
      if (!this.#mayTravel(arrival.length)) return;
      const excess = this.#excess(arrival.length, SHARES.overdue);
      if (excess > 0) this.#queued?.refuseWrites(excess);
      if (this.#excess(arrival.length, SHARES.overdue) > 0) return;
      this.#grant(sender, arrival);
    }
    for (const [sender, arrival] of this.#waiting) {
      if (this.#excess(arrival.length, SHARES.granted) > 0) return;
      this.#grant(sender, arrival);
    }
  }

  #grant(sender: Sender, arrival: Arrival): void {
    this.#waiting.delete(sender);
    this.#windowBytes -= arrival.windowBytes;
    this.#messageBytes += this.#chargeOf(arrival.length);
    this.#transitBytes += this.#chargeOf(arrival.length);
    Object.assign(arrival, { state: "granted", windowBytes: 0, ticks: 0 });
    sender.granted();
  }

  #refuse(sender: Sender, cause: "busy" | "stalled"): void {
    this.#hasRefused = true;
    this.end(sender);
    sender.refused(cause);
  }

  /** Bytes pass from one keeper to the next within a turn, so only its end shows what is free. */
  #count(bytes: number): void {
    this.#messageBytes += bytes;
    if (bytes > 0 || this.#waiting.size === 0 || this.#isGrantDue) return;
    this.#isGrantDue = true;
    inMicrotask(() => this.#grantWaiting());
  }

  #mayTravel(length: number): boolean {
    return this.#transitBytes + this.#chargeOf(length) <= this.limitBytes * SHARES.inTransit;
  }

  #chargeOf(length: number): number {
    return Math.min(length, Math.floor(this.limitBytes * SHARES.oneMessage));
  }

  /** By how much one more message would exceed `share`. */
  #excess(length: number, share: number): number {
    const used = this.#messageBytes + (this.#queued?.overheadBytes() ?? 0);
    return used + this.#chargeOf(length) - this.limitBytes * share;
  }
}
