/**
 * The real clocks. The monotonic one stops while the machine is suspended, so the wall clock and
 * the system's uptime are compared with it. A step forwards of the wall clock looks the same, and
 * counts as a pause too: that costs each leader one round of heartbeats.
 */
import { uptime } from "node:os";
import type { Now } from "../engine/base/time.ts";
import { UPTIME_GRAIN_MS } from "./system.ts";

/** In milliseconds. */
export interface Clocks {
  readonly monotonic: () => number;
  readonly wall: () => number;
  readonly uptime: () => number;
}

/** Above the clocks' grain, and far below the 200 ms by which a lease is shorter than a promise. */
const TOLERANCE_MS = 20;
/**
 * Suspending and resuming take longer than this, on any clock. So readings that follow each other
 * more closely can leave out the uptime, which takes several system calls.
 */
const SHORTEST_PAUSE_MS = 2;
/** A busy thread still reads the uptime this often, so that drift cannot add up to a pause. */
const UPTIME_EVERY_MS = 100;

export function clockReader(clocks: Clocks): () => Now {
  const wall = new LeapDetector(clocks.monotonic, TOLERANCE_MS);
  const boot = new LeapDetector(clocks.monotonic, TOLERANCE_MS + UPTIME_GRAIN_MS);
  let resumedAtMs = -Infinity;
  return () => {
    const monotonicMs = clocks.monotonic();
    const wallMs = clocks.wall();
    const mayHavePaused = monotonicMs - wall.readAtMs >= SHORTEST_PAUSE_MS;
    const hasWallLeapt = wall.hasLeapt(monotonicMs, wallMs);
    const isDue = hasWallLeapt || mayHavePaused || monotonicMs - boot.readAtMs >= UPTIME_EVERY_MS;
    if ((isDue && boot.hasLeapt(monotonicMs, clocks.uptime())) || hasWallLeapt)
      resumedAtMs = monotonicMs;
    return { monotonicMs, wallMs, resumedAtMs };
  };
}

/** Notices when a clock gains on the monotonic one between two readings. */
class LeapDetector {
  readAtMs = -Infinity;
  #leadMs = Infinity;
  readonly #monotonic: () => number;
  readonly #toleranceMs: number;

  constructor(monotonic: () => number, toleranceMs: number) {
    this.#monotonic = monotonic;
    this.#toleranceMs = toleranceMs;
  }

  /** `shownMs` was read after the monotonic time `beforeMs`. */
  hasLeapt(beforeMs: number, shownMs: number): boolean {
    const lastLeadMs = this.#leadMs;
    this.readAtMs = beforeMs;
    this.#leadMs = shownMs - beforeMs;
    if (Math.abs(this.#leadMs - lastLeadMs) <= 1) return false;
    // The thread may only have lost the processor between the two readings.
    this.#leadMs = shownMs - this.#monotonic();
    return this.#leadMs > lastLeadMs + this.#toleranceMs;
  }
}

/** The monotonic clock counts from the start of the process, in milliseconds with fractions. */
export const readClocks: () => Now = clockReader({
  monotonic: () => performance.now(),
  wall: () => Date.now(),
  uptime: () => uptime() * 1000,
});
