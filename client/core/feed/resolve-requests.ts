/**
 * A watch can deliver a commit only when all its regions have resolved it, and only the client
 * knows those regions. So it asks their stores for a round. The watches of a client ask together,
 * and pause in between, so that one round serves many commits under load.
 */
import type { Ports } from "../ports.ts";
import type { Owner } from "./member.ts";

/**
 * The pause lasts this long for each commit since the previous requests. It therefore stays short
 * below 200 commits a second, and grows to its limit above that.
 */
const COMMIT_MS = 5;
const MAX_COUNTED_COMMITS = 20;
/** The pause also lasts at least this long for each subscription that the round visits. */
const SUBSCRIPTION_MS = 0.25;
/** A larger round would gain little over the periodic ones, and is not requested. */
const MAX_SUBSCRIPTIONS = 2048;

export class ResolveRequests {
  readonly #clock: Ports["clock"];
  /** Requests are scheduled whenever this set is not empty. */
  readonly #due = new Set<Owner>();
  readonly #commits = new Set<bigint>();
  #nextAtMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Ports["clock"]) {
    this.#clock = clock;
  }

  /** The watch has received a commit. If `commitTs` is 0, a lock or a scan has ended instead. */
  note(owner: Owner, commitTs: bigint): void {
    if (owner.commitTs === 0n) return;
    if (commitTs !== 0n && this.#commits.size < MAX_COUNTED_COMMITS) this.#commits.add(commitTs);
    if (this.#due.size === 0) void this.#sendAfterPause();
    this.#due.add(owner);
  }

  async #sendAfterPause(): Promise<void> {
    const pauseMs = Math.ceil(this.#nextAtMs - this.#clock.nowMs());
    // Even without a pause, the rest of the current message is handled first.
    await (pauseMs > 0 ? this.#clock.sleep(pauseMs, undefined) : undefined);
    const due = [...this.#due];
    const commitsMs = Math.max(1, this.#commits.size) * COMMIT_MS;
    this.#due.clear();
    this.#commits.clear();
    let named = 0;
    for (const owner of due) {
      const members = [...owner.members];
      const width = members.reduce((sum, member) => sum + member.roundSize, 0);
      if (named + width > MAX_SUBSCRIPTIONS) continue;
      for (const member of members) named += member.requestResolvedTs(owner.commitTs);
    }
    if (named > 0)
      this.#nextAtMs = this.#clock.nowMs() + Math.max(commitsMs, named * SUBSCRIPTION_MS);
  }
}
