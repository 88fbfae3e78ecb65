/**
 * Lets one of several concurrent builds of an index do the work. Their batches would write the same
 * entries, conflict, and shrink to single records.
 *
 * The leading build names itself in the definition, and renews that time. The others wait until it
 * has ended, or has not renewed for `LEAD_MS`. Two builds that both lead are only slower, so no
 * invariant depends on this.
 */
import { LOGICAL_COUNT } from "../../../engine/base/timestamp.ts";
import { Ending } from "../calls/signals.ts";
import { ClientError } from "../errors.ts";
import type { Cluster } from "../routing/cluster.ts";
import { changeIndex, type IndexChange } from "./definition.ts";
import type { IndexWork } from "./index-work.ts";
import { pause } from "./leases.ts";
import type { StoredIndex } from "./stored-index.ts";

/** How long the others wait for a build that has died. Part of the stored format. */
export const LEAD_MS = 6000;
const LEAD_TIMESTAMPS = BigInt(LEAD_MS * LOGICAL_COUNT);
/** Two renewals may fail before the lead lapses. */
const RENEW_MS = LEAD_MS / 4;
const POLL_MS = 100;
/** The time for giving up the lead after a failure. Otherwise it lapses. */
const CLEANUP_MS = 1000;

export class BuildLead {
  /** Set once another build has taken over. */
  isLost = false;
  readonly #work: IndexWork;
  readonly #cluster: Cluster;
  /** Names this build. */
  readonly #call: string;
  #renewals: Ending | undefined;
  #renewing: Promise<void> | undefined;

  constructor(work: IndexWork, cluster: Cluster, startTs: bigint) {
    this.#work = work;
    this.#cluster = cluster;
    this.#call = String(startTs);
  }

  /**
   * Waits until this build leads, or until the stored index no longer `needsBuild`. Returns that
   * index in the second case. `onWait` is called about ten times a second.
   */
  async take(
    needsBuild: (stored: StoredIndex) => boolean,
    onWait: () => Promise<void>,
  ): Promise<StoredIndex | undefined> {
    const work = this.#work;
    for (let seen: StoredIndex["builder"], stillMs = 0; ; stillMs += POLL_MS) {
      const { stored, readTs } = await work.read();
      if (stored === undefined) throw work.overtaken();
      if (!needsBuild(stored)) return stored;
      const { builder } = stored;
      if (builder?.at !== seen?.at) [seen, stillMs] = [builder, 0];
      // The oracle may stand still, as under a test's clock, so the time of this wait counts too.
      const isFree = builder === undefined || hasLapsed(builder, readTs);
      if ((isFree || stillMs > LEAD_MS) && (await this.#claim(stored))) return undefined;
      await onWait();
      await pause(this.#cluster, POLL_MS, work.step);
    }
  }

  /** For the change that ends the build. */
  without(stored: StoredIndex): StoredIndex {
    return stored.builder?.call === this.#call ? { ...stored, builder: undefined } : stored;
  }

  async stopRenewing(): Promise<void> {
    this.#renewals?.abort();
    await this.#renewing;
  }

  /** After a failure, so that the next build need not wait. */
  async giveUp(): Promise<void> {
    if (this.#renewals === undefined) return;
    await this.stopRenewing();
    const { client, layout, options, name } = this.#work;
    const cleanup = { ...options, signal: undefined, timeoutMs: CLEANUP_MS };
    const change = this.#ofStored((old) => this.without(old));
    await changeIndex(client, layout, cleanup, { name, change }).catch(ignoreFailure);
  }

  async #claim(seen: StoredIndex): Promise<boolean> {
    await this.stopRenewing();
    const claimed = await this.#work.change(
      this.#ofStored((old, startTs) =>
        JSON.stringify(old) === JSON.stringify(seen) ? this.#with(old, startTs) : old,
      ),
    );
    this.isLost = claimed?.builder?.call !== this.#call;
    if (!this.isLost) this.#renewing = this.#renew((this.#renewals = new Ending()));
    return !this.isLost;
  }

  async #renew(ended: Ending): Promise<void> {
    const { ports } = this.#cluster;
    const renewal = this.#ofStored((old, startTs) => {
      this.isLost = old.builder?.call !== this.#call;
      return this.isLost ? old : this.#with(old, startTs);
    });
    while (!this.isLost) {
      await ports.clock.sleep(RENEW_MS, ended);
      if (ended.aborted || ports.closed?.aborted === true) return;
      await this.#work.change(renewal).catch(ignoreFailure);
    }
  }

  #with(stored: StoredIndex, now: bigint): StoredIndex {
    return { ...stored, builder: { call: this.#call, at: String(now) } };
  }

  /** A change that writes nothing if the index is gone. */
  #ofStored(change: (old: StoredIndex, startTs: bigint) => StoredIndex): IndexChange {
    return (old, t) => {
      if (old === undefined) throw this.#work.overtaken();
      return change(old, t.startTs);
    };
  }
}

/** A time that lies ahead was copied from a database with another clock. */
const hasLapsed = ({ at }: { readonly at: string }, now: bigint): boolean =>
  BigInt(at) > now || BigInt(at) + LEAD_TIMESTAMPS < now;

function ignoreFailure(error: unknown): void {
  if (!(error instanceof ClientError)) throw error;
}
