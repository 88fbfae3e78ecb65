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
/** Linux has only whole seconds without `/proc/uptime`, as under systemd's `ProcSubset=pid`. */
const COARSE_GRAIN_MS = 1000;

export function clockReader(clocks: Clocks): () => Now {
  const [wall, boot] = [new LeapDetector(clocks.monotonic), new LeapDetector(clocks.monotonic)];
  let grainMs = COARSE_GRAIN_MS;
  const hasUptimeLeapt = (monotonicMs: number): boolean => {
    const uptimeMs = clocks.uptime();
    if (uptimeMs % COARSE_GRAIN_MS !== 0) grainMs = UPTIME_GRAIN_MS;
    return boot.hasLeapt(monotonicMs, uptimeMs, TOLERANCE_MS + grainMs);
  };
  let resumedAtMs = -Infinity;
  return () => {
    const monotonicMs = clocks.monotonic();
    const wallMs = clocks.wall();
    const mayHavePaused = monotonicMs - wall.readAtMs >= SHORTEST_PAUSE_MS;
    const hasWallLeapt = wall.hasLeapt(monotonicMs, wallMs, TOLERANCE_MS);
    const isDue = hasWallLeapt || mayHavePaused || monotonicMs - boot.readAtMs >= UPTIME_EVERY_MS;
    if ((isDue && hasUptimeLeapt(monotonicMs)) || hasWallLeapt) resumedAtMs = monotonicMs;
    return { monotonicMs, wallMs, resumedAtMs };
  };
}

/** Notices when a clock gains on the monotonic one between two readings. */
class LeapDetector {
  readAtMs = -Infinity;
  #leadMs = Infinity;
  readonly #monotonic: () => number;

  constructor(monotonic: () => number) {
    this.#monotonic = monotonic;
  }

  /** `shownMs` was read after the monotonic time `beforeMs`. */
  hasLeapt(beforeMs: number, shownMs: number, toleranceMs: number): boolean {
    const lastLeadMs = this.#leadMs;
    this.readAtMs = beforeMs;
    this.#leadMs = shownMs - beforeMs;
    if (Math.abs(this.#leadMs - lastLeadMs) <= 1) return false;
    // The thread may only have lost the processor between the two readings.
    this.#leadMs = shownMs - this.#monotonic();
    return this.#leadMs > lastLeadMs + toleranceMs;
  }
}

/** The monotonic clock counts from the start of the process, in milliseconds with fractions. */
export const readClocks: () => Now = clockReader({
  monotonic: () => performance.now(),
  wall: () => Date.now(),
  uptime: () => uptime() * 1000,
});
