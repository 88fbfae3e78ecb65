/**
 * The timestamps of a read-only database. Its oracle stores no window, so the next writable open
 * does not know what it has granted. That one begins at the stored window's end or at its clock,
 * whichever is later, and with a logical count of 1. These timestamps are the same millisecond with
 * a count of 0: above every commit, as late as a writable open for expiry, and below its commits.
 */
import { assert } from "../engine/base/assert.ts";
import { composeTimestamp, physicalOf, Timestamp } from "../engine/base/timestamp.ts";
import { believed } from "../engine/placement/oracle/time-estimate.ts";
import type { PlacementState } from "../engine/placement/state.ts";
import type { PdReply } from "../engine/protocol/services.ts";

/** No other process opens a database and commits in less time. */
const CHECK_MS = 1;

export class ReadOnlyTime {
  readonly #member: () => PlacementState;
  readonly #isCurrent: () => boolean;
  readonly #commitsEndMs: number;
  #physical = 0;
  #checkedMs = -Infinity;

  /**
   * `isCurrent` is false once the directory has changed. The time then stands still. A writable
   * open would move its oracle to `commitsEndMs`, above the store's commits.
   */
  constructor(member: () => PlacementState, isCurrent: () => boolean, commitsEndMs: number) {
    this.#commitsEndMs = commitsEndMs;
    this.#member = member;
    this.#isCurrent = isCurrent;
  }

  /** Below all later commits even if the clock is set back, which does not hold for `now`. */
  stored(): Timestamp {
    return composeTimestamp(this.#windowEnd(), 0);
  }

  now(): Timestamp {
    return composeTimestamp(this.#advance(), 0);
  }

  /** The member's response as its callers get it. They ask for one timestamp at a time. */
  responseOf(reply: PdReply): unknown {
    if (reply.method !== "Tso" || reply.response.timestamp === undefined) return reply.response;
    const timestamp = { ...reply.response.timestamp, physical: this.#advance(), logical: 0 };
    return { ...reply.response, timestamp };
  }

  #advance(): number {
    const { origin, oracle } = this.#leadership();
    // An oracle whose clock is behind the window makes up an offset, which the next one will lack.
    const offsetMs = origin.sinceMs > origin.windowEnd ? Math.floor(oracle.estimate.offsetMs) : 0;
    const physical = Math.max(this.#physical, this.#windowEnd(), believed(Date.now() + offsetMs));
    const nowMs = performance.now();
    if (physical === this.#physical && nowMs - this.#checkedMs < CHECK_MS) return physical;
    this.#checkedMs = nowMs;
    if (this.#isCurrent()) this.#physical = physical;
    return Math.max(this.#physical, this.#windowEnd());
  }

  #windowEnd(): number {
    // A member on an older copy raises its safe point beyond the stored window.
    const safeMs = physicalOf(Timestamp(this.#member().catalog.safePoints.transaction));
    return Math.max(this.#leadership().origin.windowEnd, this.#commitsEndMs, safeMs);
  }

  #leadership(): NonNullable<PlacementState["leadership"]> {
    const { leadership } = this.#member();
    assert(leadership?.ready === true, "the only member leads from its start on");
    return leadership;
  }
}
