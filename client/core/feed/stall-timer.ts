/** Measures for how long a feed has made no progress, and finds the cause. */
import type { Clock } from "../ports.ts";
import type { Assembler } from "./assembler.ts";
import type { Spans } from "./spans.ts";
import { LASTING_STALL_MS } from "./stall-warnings.ts";

/** A feed checks more often, unless its process is suspended. */
const MAX_STEP_MS = 4000;
const MAX_NAMED_STORES = 3;

type Report = (cause: string) => boolean;

export class StallTimer {
  readonly #clock: Clock;
  readonly #spans: Spans;
  readonly #assembler: Assembler;
  readonly #report: Report | undefined;
  #checkedMs = 0;
  /** Infinite once the stall has been reported. */
  #leftMs = 0;
  #scannedRows = 0;

  constructor(clock: Clock, spans: Spans, assembler: Assembler, report: Report | undefined) {
    this.#clock = clock;
    this.#spans = spans;
    this.#assembler = assembler;
    this.#report = report;
  }

  reset(): void {
    this.#checkedMs = this.#clock.nowMs();
    this.#leftMs = LASTING_STALL_MS;
    this.#scannedRows = this.#assembler.scannedRows;
  }

  check(): void {
    const { scannedRows, storeFailures } = this.#assembler;
    if (scannedRows > this.#scannedRows && storeFailures.size === 0) this.reset();
    const nowMs = this.#clock.nowMs();
    this.#leftMs -= Math.min(nowMs - this.#checkedMs, MAX_STEP_MS);
    this.#checkedMs = nowMs;
    if (this.#leftMs <= 0)
      this.#leftMs = this.#report?.(this.#cause()) === false ? MAX_STEP_MS : Infinity;
  }

  #cause(): string {
    const { problem, storeFailures, position } = this.#assembler;
    const { list } = this.#spans;
    // The last problem may only be a follower's hint at the leader that cannot be reached.
    const causes = new Set([...storeFailures.values()].slice(0, MAX_NAMED_STORES));
    if (problem !== "") causes.add(problem);
    const lagging = list.all.find((span) => list.resolvedTsOf(span) <= position)?.subscription;
    if (lagging !== undefined && (lagging.isInitialized || causes.size === 0)) {
      const { region, peer } = lagging.route;
      const what = lagging.isInitialized
        ? "does not advance its resolved timestamp, perhaps because a transaction holds a lock"
        : "has not sent its earlier changes";
      causes.add(`region ${region.id} on store ${peer.storeId} ${what}`);
    }
    return [...causes].join("; ") || "some of its regions are not subscribed yet";
  }
}
