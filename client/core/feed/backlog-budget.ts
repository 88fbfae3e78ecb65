/**
 * The memory that the backlogs of one client's watches share.
 *
 * Nothing happens while they fit. When they exceed it, each is cut to its share, also that of a
 * watch that nobody reads. A cut loses nothing: the watch fetches the rest in further passes.
 *
 * Each pass scans the watch's range, so a few large passes cost less than many small ones.
 * Therefore watches take turns for their passes, and those that have a turn get larger shares. A
 * turn ends after `TURN_MS` if another watch waits, so an unread or stalled watch starves no other.
 */
import { eitherOf, Ending } from "../calls/signals.ts";
import type { Ports, Signal } from "../ports.ts";

export const BUFFER_BYTES: number = 256 << 20;

const MAX_TURNS = 8;
const TURN_MS = 2000;
/** After a cut, the watches with a turn hold half of the budget, and the others a quarter. */
const [WITH_TURN, WITHOUT_TURN] = [1 / 2, 1 / 4];
/** Passes grow from the size of the last cut, so that a slow reader does not fetch much in vain. */
const GROWTH = 4;

/** Mutable: the part of one watch. Only the budget changes it. */
export interface Claim {
  /** Drops later commits until about `keptBytes` are left, and returns the size of the backlog. */
  readonly cut: (keptBytes: number) => number;
  bytes: number;
  passBytes: number;
}

export class BacklogBudget {
  readonly #ports: Ports;
  #limitBytes: number;
  #bytes = 0;
  /** A cut keeps the first transaction of each backlog, so it may leave more than the limit. */
  #bytesAfterCut = 0;
  /** The claims with a backlog. */
  readonly #holders = new Set<Claim>();
  /** The claims that fetch their backlog in passes. */
  readonly #behind = new Set<Claim>();
  /** When each turn began, oldest first. */
  readonly #turns = new Map<Claim, number>();
  readonly #waiting = new Map<Claim, Ending>();

  constructor(ports: Ports, limitBytes: number) {
    this.#ports = ports;
    this.#limitBytes = limitBytes;
  }

  /** A watch that asks for more than the default raises the budget. */
  claim(bufferBytes: number, cut: Claim["cut"]): Claim {
    if (bufferBytes > BUFFER_BYTES) this.#limitBytes = Math.max(this.#limitBytes, bufferBytes);
    return { cut, bytes: 0, passBytes: Infinity };
  }

  /** Notes the size of a backlog, and cuts the backlogs if they exceed the budget. */
  report(claim: Claim, bytes: number): void {
    this.#resize(claim, bytes);
    this.#bytesAfterCut = Math.min(this.#bytesAfterCut, this.#bytes);
    const limitBytes = this.#limitBytes;
    const slackBytes = limitBytes * (1 - WITH_TURN - WITHOUT_TURN);
    if (this.#bytes <= Math.max(limitBytes, this.#bytesAfterCut + slackBytes)) return;
    const [turns, all] = [this.#turns.size, this.#holders.size];
    for (const one of this.#holders) {
      const share = limitBytes * (this.#turns.has(one) ? WITH_TURN / turns : WITHOUT_TURN / all);
      if (one.bytes <= share) continue;
      one.passBytes = share;
      this.#resize(one, one.cut(share));
    }
    this.#bytesAfterCut = this.#bytes;
  }

  /** Waits for a turn, but at most `maxMs`. Returns the size that the next pass may have. */
  async beginPass(claim: Claim, maxMs: number, signal: Signal | undefined): Promise<number> {
    const { clock, closed } = this.#ports;
    const granted = new Ending();
    const untilMs = clock.nowMs() + maxMs;
    this.#turns.delete(claim);
    this.#behind.add(claim);
    this.#waiting.set(claim, granted);
    for (this.#grant(); !granted.aborted; this.#grant()) {
      const leftMs = untilMs - clock.nowMs();
      if (leftMs <= 0 || signal?.aborted === true || closed?.aborted === true) break;
      await clock.sleep(Math.min(leftMs, TURN_MS), eitherOf(granted, signal));
    }
    this.#waiting.delete(claim);
    const { size } = this.#behind;
    const share = granted.aborted ? WITH_TURN / Math.min(size, MAX_TURNS) : WITHOUT_TURN / size;
    return (claim.passBytes = Math.min(GROWTH * claim.passBytes, share * this.#limitBytes));
  }

  /** The watch has caught up or ended. */
  endPasses(claim: Claim): void {
    if (!this.#behind.delete(claim)) return;
    this.#turns.delete(claim);
    this.#grant();
  }

  #grant(): void {
    const nowMs = this.#ports.clock.nowMs();
    for (const [claim, granted] of this.#waiting) {
      if (this.#turns.size === MAX_TURNS) {
        const [oldest, sinceMs] = this.#turns.entries().next().value!;
        if (nowMs < sinceMs + TURN_MS) return;
        this.#turns.delete(oldest);
      }
      this.#waiting.delete(claim);
      this.#turns.set(claim, nowMs);
      granted.abort();
    }
  }

  #resize(claim: Claim, bytes: number): void {
    this.#bytes += bytes - claim.bytes;
    claim.bytes = bytes;
    if (bytes > 0) this.#holders.add(claim);
    else this.#holders.delete(claim);
  }
}
