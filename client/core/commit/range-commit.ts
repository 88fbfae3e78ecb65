/**
 * Commits a transaction that deletes a range: one prewrite names the range, and the store commits
 * it in one phase or refuses it (`mvcc/command/range-prewrite.ts`).
 *
 * Unlike a write conflict, a refusal for a lock need not hold for a delayed copy of the request. So
 * after any refusal the primary is rolled back, and that decides the outcome.
 */
import { assert } from "../../../engine/base/assert.ts";
import { within } from "../../../engine/base/range.ts";
import { Timestamp } from "../../../engine/base/timestamp.ts";
import { PrewriteRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { Backoff } from "../calls/backoff.ts";
import { ClientError } from "../errors.ts";
import { keyFailure } from "../locks/key-errors.ts";
import { type Cluster, REPEATABLE } from "../routing/cluster.ts";
import type { Committed } from "./commit.ts";
import type { CommitPlan } from "./commit-plan.ts";
import { mutationOf } from "./mutations.ts";
import { PrimaryCommit } from "./primary-commit.ts";
import { Verdict } from "./verdict.ts";

export class RangeCommitter {
  readonly #cluster: Cluster;
  readonly #plan: CommitPlan;

  constructor(cluster: Cluster, plan: CommitPlan) {
    const { writes, primary, deletion, forUpdateTs, validate } = plan;
    assert(writes.length === 1 && primary === deletion?.start, "it writes only the range's start");
    assert(forUpdateTs === 0n && validate === undefined, "it is optimistic, and validates nothing");
    this.#cluster = cluster;
    this.#plan = plan;
  }

  async commit(backoff: Backoff): Promise<Committed> {
    const verdict = new Verdict(this.#cluster, this.#plan);
    const floor = Timestamp((await this.#cluster.placement.timestamp(backoff)) + 1n);
    const result = await this.#prewrite(backoff, verdict, floor).catch((error: unknown) =>
      verdict.of(backoff, error),
    );
    const commitTs =
      result instanceof ClientError ? await verdict.afterRefusal(backoff, result) : result;
    return { commitTs, how: "one phase", rest: () => Promise.resolve() };
  }

  /** A one-phase commit leaves no locks, so there is nothing to roll back. */
  rollback(): Promise<void> {
    return Promise.resolve();
  }

  /** Returns the commit timestamp, or the refusal. */
  async #prewrite(
    backoff: Backoff,
    verdict: Verdict,
    floor: Timestamp,
  ): Promise<Timestamp | ClientError> {
    const { startTs, primary, writes, deletion, ttlMs } = this.#plan;
    const { start, end, keys } = deletion!;
    const bounds = new PrimaryCommit(this.#cluster, this.#plan, verdict);
    for (;;) {
      const located = await this.#cluster.locate(backoff, primary);
      if (within({ start, end }, located).end !== end)
        return new ClientError("conflict", "the region of the deleted keys has been split");
      const sent = await this.#cluster.sendTo(backoff, located, REPEATABLE, (context) => ({
        method: "KvPrewrite",
        request: PrewriteRequest.make({
          context,
          mutations: [mutationOf(...writes[0]!)],
          range: { startKey: start, endKey: end },
          primaryLock: primary,
          startVersion: startTs,
          lockTtl: ttlMs(),
          txnSize: BigInt(keys),
          minCommitTs: floor,
          maxCommitTs: bounds.maxCommitTs,
          tryOnePc: true,
        }),
      }));
      if (sent.type === "moved") continue;
      const { errors, onePcCommitTs } = sent.response;
      return errors[0] === undefined ? Timestamp(onePcCommitTs) : keyFailure(errors[0]);
    }
  }
}
