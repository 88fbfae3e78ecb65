/** What became of a transaction whose commit has failed, or of which no word came. */
import {
  type Timestamp,
  Timestamp as toTimestamp,
  ZERO_TIMESTAMP,
} from "../../../engine/base/timestamp.ts";
import {
  BatchRollbackRequest,
  CheckTxnStatusRequest,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import { Backoff } from "../calls/backoff.ts";
import { type Cluster, REPEATABLE } from "../routing/cluster.ts";
import { causedBy, ClientError, type FailureReason } from "../errors.ts";
import { type SentCommit, UndeterminedCommit } from "./outcome.ts";
import { isApiMismatch, isPermissionDenied } from "../calls/error-texts.ts";

/** How long the placement driver is asked what may have been collected. */
const SAFE_POINT_WITHIN_MS = 5000;
/** How long a commit that has failed takes at most to be forbidden for good. */
const REVOKED_WITHIN_MS = 3000;

/** Ends of a call that say nothing of what an earlier one has done. */
const UNTOLD: ReadonlySet<FailureReason> = new Set(["timeout", "cancelled", "refused"]);

export class Verdict {
  readonly #cluster: Cluster;
  readonly #commit: SentCommit;

  constructor(cluster: Cluster, commit: SentCommit) {
    this.#cluster = cluster;
    this.#commit = commit;
  }

  /**
   * When the transaction was committed, in spite of `error`; throws where it was not, or where that
   * is not known. Each of its calls may have done it all, once it is lost or held up on its way:
   *
   * - A store that denies the commit knows, unless a call was lost whose records may have been
   *   collected since.
   * - One that refuses a call, as it does not lead the region, has not looked. Whatever comes
   *   behind the record of a rollback is kept out, so that decides.
   */
  async of(backoff: Backoff, error: unknown): Promise<Timestamp> {
    if (!(error instanceof ClientError)) throw error;
    // No store has accepted this request, and none would accept a rollback.
    if (error.reason === "refused" && isApiMismatch(error.message)) throw error;
    // The request lacked a right, and so would a rollback. An earlier one may have had it.
    if (isPermissionDenied(error.message) && !backoff.sent.uncertain) throw error;
    // A transaction commits only if all its prewrites have run.
    if (backoff.sent.lacksBatch) throw error;
    const isDenied = !UNTOLD.has(error.reason);
    if (isDenied && !(backoff.sent.uncertain && (await this.#mayBeForgotten()))) throw error;
    if (!isDenied && !backoff.sent.reached) throw error;
    const isOpen = isDenied || backoff.sent.uncertain || error.reason === "cancelled";
    return await this.#decide(backoff, error, isOpen);
  }

  /** As `of`, for a refusal that may not hold for another copy of the request. */
  async afterRefusal(backoff: Backoff, error: ClientError): Promise<Timestamp> {
    const isCertain = !backoff.sent.uncertain;
    if (isCertain && (!backoff.sent.reached || isPermissionDenied(error.message))) throw error;
    return await this.#decide(backoff, error, !isCertain && (await this.#mayBeForgotten()));
  }

  /** Rolls the primary back, unless that could not show the outcome. */
  async #decide(backoff: Backoff, error: ClientError, isOpen: boolean): Promise<Timestamp> {
    const committedAt = isOpen ? undefined : await this.#revoke();
    if (committedAt === undefined) {
      const text = `the result of the commit is unknown: ${error.message}`;
      throw causedBy(backoff.signal, new UndeterminedCommit(text, this.#cluster, this.#commit));
    }
    if (committedAt === ZERO_TIMESTAMP) throw error;
    return committedAt;
  }

  /** 0 where the primary is rolled back for good, else when it was committed, if that is known. */
  async #revoke(): Promise<Timestamp | undefined> {
    const { primary, startTs } = this.#commit;
    const backoff = new Backoff(this.#cluster.ports, REVOKED_WITHIN_MS, undefined);
    try {
      const { error } = await this.#cluster.send(backoff, primary, REPEATABLE, (context) => ({
        method: "KvBatchRollback",
        request: BatchRollbackRequest.make({ context, startVersion: startTs, keys: [primary] }),
      }));
      if (error === undefined) return ZERO_TIMESTAMP;
      const committedAt = await this.committedAt(backoff);
      return committedAt > 0n ? committedAt : undefined;
    } catch (problem) {
      if (problem instanceof ClientError) return undefined;
      throw problem;
    }
  }

  async #mayBeForgotten(): Promise<boolean> {
    const { placement, ports } = this.#cluster;
    try {
      const backoff = new Backoff(ports, SAFE_POINT_WITHIN_MS, undefined);
      const { transaction } = await placement.safePoints(backoff);
      return this.#commit.startTs <= transaction;
    } catch (error) {
      if (error instanceof ClientError) return true;
      throw error;
    }
  }

  /** When the primary was committed; 0 where it is not. Asks so that nothing changes. */
  async committedAt(backoff: Backoff): Promise<Timestamp> {
    const { primary, startTs } = this.#commit;
    const { commitVersion } = await this.#cluster.send(backoff, primary, REPEATABLE, (context) => ({
      method: "KvCheckTxnStatus",
      request: CheckTxnStatusRequest.make({ context, primaryKey: primary, lockTs: startTs }),
    }));
    return toTimestamp(commitVersion);
  }
}
