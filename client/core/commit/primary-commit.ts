/** The second phase: the commit of the primary, which decides a transaction. */
import { minTimestamp, Timestamp, ZERO_TIMESTAMP } from "../../../engine/base/timestamp.ts";
import { CommitRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { Backoff } from "../calls/backoff.ts";
import type { SchemaLease } from "../calls/schema-leases.ts";
import { keyFailure } from "../locks/key-errors.ts";
import { type Cluster, REPEATABLE } from "../routing/cluster.ts";
import type { CommitPlan } from "./commit-plan.ts";
import type { Verdict } from "./verdict.ts";

/** No commit is that early. A request takes 0 for no bound. */
const REVOKED = Timestamp(1n);

export class PrimaryCommit {
  readonly #cluster: Cluster;
  readonly #plan: CommitPlan;
  readonly #verdict: Verdict;

  constructor(cluster: Cluster, plan: CommitPlan, verdict: Verdict) {
    this.#cluster = cluster;
    this.#plan = plan;
    this.#verdict = verdict;
  }

  /** Above it, stores fall back to two phases, so that the conditions are validated. 0 for none. */
  get maxCommitTs(): Timestamp {
    const bounds = this.#plan.conditions.map(({ lease }) => this.#boundOf(lease));
    return bounds.length === 0 ? ZERO_TIMESTAMP : bounds.reduce(minTimestamp);
  }

  /**
   * Where the transaction `mayBeCommitted` already, its own timestamp counts: a store agrees to any
   * commit of what is committed.
   */
  async commit(backoff: Backoff, mayBeCommitted: boolean): Promise<Timestamp> {
    const { validate, conditions } = this.#plan;
    // Readers push the commit timestamp, and would outrun a commit that validated each time.
    const leases = conditions.map(({ lease }) => lease);
    // A failed validation is certain: no commit that could succeed has been sent.
    let isCertain = validate !== undefined;
    try {
      const before = mayBeCommitted ? await this.#verdict.committedAt(backoff) : ZERO_TIMESTAMP;
      if (before > 0n) return before;
      if (validate === undefined) backoff.sent.uncertain = false;
      for (;;) {
        const commitTs = await this.#cluster.placement.timestamp(backoff);
        isCertain = true;
        for (const [i, condition] of conditions.entries())
          if (commitTs > this.#boundOf(leases[i]!))
            leases[i] = await condition.validate(backoff, commitTs);
        if (validate !== undefined) {
          await validate(backoff, commitTs);
          backoff.sent.beginSecondPhase();
        }
        isCertain = false;
        const committedAt = await this.#commitAt(backoff, commitTs);
        if (committedAt > 0n) return committedAt;
        isCertain = validate !== undefined;
      }
    } catch (error) {
      if (isCertain) throw error;
      return this.#verdict.of(backoff, error);
    }
  }

  #boundOf(lease: SchemaLease): Timestamp {
    return this.#cluster.schemaLeases.isRevoked(lease) ? REVOKED : lease.until;
  }

  /** Returns 0 if the commit needs a greater timestamp. */
  async #commitAt(backoff: Backoff, commitTs: Timestamp): Promise<Timestamp> {
    const { primary, startTs } = this.#plan;
    const answer = await this.#cluster.send(backoff, primary, REPEATABLE, (context) => ({
      method: "KvCommit",
      request: CommitRequest.make({
        context,
        startVersion: startTs,
        keys: [primary],
        commitVersion: commitTs,
        primaryKey: primary,
      }),
    }));
    const { error, commitVersion } = answer;
    // One phase, of which no word came, may have been enough: then it has committed before.
    if (error === undefined) return commitVersion > 0n ? Timestamp(commitVersion) : commitTs;
    // Somebody has read at a greater timestamp meanwhile, and counts on not having missed this.
    if (error.commitTsExpired === undefined) throw keyFailure(error);
    return ZERO_TIMESTAMP;
  }
}
