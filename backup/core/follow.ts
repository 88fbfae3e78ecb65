/**
 * Stores the change feed behind a backup (docs/operate/backup.md). The last segment is the only
 * record of progress, and a GC barrier stays at its end.
 *
 * Where the feed reports a gap, the range is read again and stored. Such a capture is exact only if
 * no other ingestion or range deletion overlapped it. So it waits until the feed has passed the
 * report, and the gap stays listed until the feed has also passed the end of the capture.
 */
import { hullOf, isEmptyRange, type KeyRange, within } from "../../engine/base/range.ts";
import { physicalOf, type Timestamp } from "../../engine/base/timestamp.ts";
import { Backoff } from "../../client/core/calls/backoff.ts";
import { ClientError } from "../../client/core/errors.ts";
import { awaitChangeFeed } from "../../client/core/feed/availability.ts";
import { type FeedCommit, followChanges, isTemporary } from "../../client/core/feed/consumer.ts";
import { takeBackup } from "./backup.ts";
import { openChain, type Stored } from "./chain.ts";
import { ChainCheck } from "./chain-check.ts";
import type { ClusterData } from "./cluster-data.ts";
import { divergedRanges } from "./log-comparison.ts";
import { LogHold } from "./log-hold.ts";
import { LogMark } from "./log-mark.ts";
import { commitTsOf, type Gap, lastSegment, type Segment, timestampKeyOf } from "./log-segment.ts";
import { LogWriter } from "./log-writer.ts";
import { byStart, gapsOf } from "./manifest.ts";
import { Overflow } from "./overflow.ts";
import { clusterInfo } from "./pd-calls.ts";
import { checkRunning, isCancellation } from "./phase.ts";
import { type BackupRequest, planBackup } from "./plan.ts";
import { BackupError, refuse, type Run } from "./ports.ts";

/** More are joined into one. */
const MAX_GAPS = 1024;
const RETRY_MS = 1000;
/** A run that is stopped waits this long for the mark of its last segment. */
const LAST_MARK_MS = 1000;
/** The chain is checked once in a flush interval or in this time, and less often as it grows. */
const CHECK_MS = 10_000;
const CHECK_MS_PER_FILE = 10;
const MAX_CHECK_MS = 3_600_000;

export interface FollowRequest extends Omit<BackupRequest, "resume"> {
  readonly mark: bigint;
  readonly flushIntervalMs: number;
  /** Called at the start of the log, and after each segment. */
  readonly onStatus: (status: LogStatus) => void;
  /** Awaited before the segment that ends at `to` is written. It must end within a few seconds. */
  readonly beforeSegment?: (to: Timestamp) => Promise<void>;
  /** Called when a range becomes inexact. */
  readonly onGap: (gap: Gap) => void;
  /** Called when the cluster did not answer in time, or is in a flashback. The run goes on. */
  readonly onRetry: (problem: string) => void;
  /** Called before each segment that has no mark to prove the log's history. */
  readonly onUnmarked?: () => void;
}

export interface LogStatus {
  /** The end of the stored log. */
  readonly timestamp: Timestamp;
  /** How far that is behind the oracle. */
  readonly lagMs: number;
  /** Stored by this run. */
  readonly changes: number;
  readonly bytes: number;
  /** Ranges that are inexact at `timestamp`. */
  readonly gaps: number;
}

interface OpenGap extends Gap {
  readonly isCaptured: boolean;
  /** Drawn after the report or the capture. The next step waits until the feed has passed it. */
  readonly waitsFor: Timestamp | undefined;
}

/** Takes or finishes the snapshot if needed, and then follows until the run is stopped. */
export async function followBackup(run: Run, request: FollowRequest): Promise<void> {
  const { state, plan, data, now } = await planBackup(run, { ...request, resume: true });
  if (data.isRaw) refuse("--follow does not apply to raw data, which has no versions");
  let hold = new LogHold(data, plan, now);
  const { isTikv, hasChangeFeed } = await clusterInfo(run, data.cluster);
  if (isTikv)
    refuse(
      "the cluster is TiKV, which --follow does not support: take incremental backups with --base",
    );
  if (!hasChangeFeed) refuse("--follow needs feature level 3: upgrade all nodes");
  let backup = plan;
  if (state !== "complete") {
    const feed = { start: plan.start, end: plan.end, from: now, previous: false, signal: run.stop };
    await awaitChangeFeed(data.cluster, { ...feed, bufferBytes: run.sizes.feedBytes });
    const onCopied = (copied: Stored): Promise<void> => {
      // A new backup is planned again, and later runs name the barrier after its stored id.
      hold = new LogHold(data, copied, now);
      hold.advance(copied.timestamp);
      return hold.during(() => Promise.resolve());
    };
    [backup] = await takeBackup(run, { ...request, resume: true, isFollowed: true, onCopied });
  }
  const last = await lastSegment(backup, run.digest);
  hold.resumeAt(last.to);
  await new Follower(data, backup, request, hold, last, now).run(state === "complete");
}

class Follower {
  readonly #data: ClusterData;
  readonly #backup: Stored;
  readonly #request: FollowRequest;
  readonly #hold: LogHold;
  readonly #log: LogWriter;
  readonly #overflow: Overflow;
  readonly #chain: ChainCheck;
  readonly #mark: LogMark;
  #storedAtMs = -Infinity;
  #checkAtMs = Infinity;
  /** The error of a check that ran in the background. */
  #failure: { readonly error: unknown } | undefined;
  /** How far the oracle is ahead of the local clock. */
  #oracleOffsetMs = 0;
  /** All commits up to it have been added to the log. */
  #position: Timestamp;
  /** The commit of which some changes have been added. No segment can end meanwhile. */
  #adding: Timestamp | undefined;
  /** Disjoint, in key order. */
  #gaps: readonly OpenGap[];

  constructor(
    data: ClusterData,
    backup: Stored,
    request: FollowRequest,
    hold: LogHold,
    last: Segment,
    startedAt: Timestamp,
  ) {
    this.#data = data;
    this.#backup = backup;
    this.#request = request;
    this.#hold = hold;
    this.#log = new LogWriter(data.run, backup, last, startedAt);
    this.#overflow = new Overflow(data.run, backup, startedAt);
    this.#chain = new ChainCheck(data.run, backup, request.bases, last);
    this.#mark = new LogMark(data.cluster, backup.start, request.mark, last);
    this.#position = last.to;
    this.#gaps = last.gaps.map(reported);
  }

  /** `isResumed` unless this run has taken or finished the snapshot. */
  async run(isResumed: boolean): Promise<void> {
    await this.#checkChain();
    await this.#overflow.clear();
    let hasBegun = false;
    const work = async (): Promise<void> => {
      if (!hasBegun) await this.#begin(isResumed);
      hasBegun = true;
      await this.#follow();
    };
    for (let hasExpired = false; ;) {
      try {
        if (hasExpired) await this.#skipToNow();
        hasExpired = false;
        await this.#hold.during(work);
      } catch (error) {
        if (isCancellation(error)) break;
        if (!(error instanceof ClientError || error instanceof BackupError)) throw error;
        if (error.reason === "expired") hasExpired = true;
        else if (error instanceof ClientError && isTemporary(error)) await this.#retry(error);
        else throw await this.#chain.causeOf(error);
      }
    }
    if (this.#failure !== undefined) throw this.#failure.error;
    if (this.#position > this.#log.last.to && this.#adding === undefined) await this.#flush();
  }

  /** Proves that the cluster continues the stored log, or else compares them and records gaps. */
  async #begin(isResumed: boolean): Promise<void> {
    const [data, backup, { last }] = [this.#data, this.#backup, this.#log];
    const retrying = this.#retrying.bind(this);
    let isProved = last.mark !== undefined;
    await retrying(() => this.#mark.advance(data.backoff(), last.to, () => (isProved = false)));
    if (isResumed && !isProved) {
      const chain = await openChain(backup.directory, this.#request.bases, data.run.digest);
      const ranges = gapsOf(backup, this.#gaps)!;
      const { directory: scratch, nextName } = this.#overflow;
      const comparison = { data, chain, last, ranges, scratch, nextName, retrying };
      try {
        for await (const range of divergedRanges(comparison)) this.#addGap(range, "history");
      } finally {
        await this.#overflow.clear();
      }
    }
    data.run.onPhase({ phase: "following", total: 0, done: 0, keys: 0, bytes: 0 });
  }

  /** The mark for the next segment. If the last one is gone, any change since may be undone. */
  async #advanceMark(): Promise<bigint | undefined> {
    const onMissing = (): void => this.#addGap(this.#backup, "history", this.#log.last.to);
    const advance = (backoff: Backoff) => this.#mark.advance(backoff, this.#position, onMissing);
    try {
      await this.#retrying(() => advance(this.#data.backoff())).catch((error: unknown) => {
        if (!isCancellation(error)) throw error;
        return advance(new Backoff(this.#data.cluster.ports, LAST_MARK_MS, undefined));
      });
      return this.#mark.id;
    } catch (error) {
      // The last changes of a cluster that has failed are still stored.
      if (error instanceof ClientError && this.#data.run.stop.aborted) return undefined;
      throw error;
    }
  }

  async #retrying<T>(work: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await work();
      } catch (error) {
        if (!(error instanceof ClientError && isTemporary(error))) throw error;
        await this.#retry(error);
      }
    }
  }

  async #retry({ reason, message }: ClientError): Promise<void> {
    this.#request.onRetry(message);
    const { cluster, run } = this.#data;
    if (reason !== "timeout") await cluster.ports.clock.sleep(RETRY_MS, run.stop);
  }

  /** The commits in between are lost, so the whole range is a gap. */
  async #skipToNow(): Promise<void> {
    const now = await this.#data.now();
    this.#addGap(this.#backup, "expired");
    this.#position = now;
    this.#hold.resumeAt(now);
  }

  async #follow(): Promise<void> {
    const { cluster, run } = this.#data;
    const { start, end } = this.#backup;
    await this.#now();
    this.#report();
    const feed = followChanges(cluster, {
      start,
      end,
      from: this.#position,
      previous: false,
      signal: run.stop,
      bufferBytes: run.sizes.feedBytes,
      isLog: true,
    });
    for await (const event of feed) {
      this.#watchChain();
      if (event.type === "gap") this.#addGap(event, event.cause);
      else if (event.type === "overflow") await this.#overflow.add(event.commits);
      else {
        await this.#addCommits(event.commits, event.resolvedTs);
        await this.#onResolved(event.resolvedTs);
      }
    }
  }

  async #checkChain(): Promise<void> {
    this.#checkAtMs = Infinity;
    const files = await this.#chain.run();
    const pauseMs = Math.min(this.#request.flushIntervalMs, CHECK_MS) + files * CHECK_MS_PER_FILE;
    this.#checkAtMs = this.#nowMs() + Math.min(pauseMs, MAX_CHECK_MS);
  }

  /** Does not wait for the check: stores end the subscriptions of a feed that is not read. */
  #watchChain(): void {
    if (this.#failure !== undefined) throw this.#failure.error;
    if (this.#nowMs() < this.#checkAtMs) return;
    this.#checkChain().catch((error: unknown) => {
      if (!isCancellation(error)) this.#failure = { error };
    });
  }

  async #addCommits(commits: readonly FeedCommit[], resolvedTs: Timestamp): Promise<void> {
    const log = this.#log;
    let prefix: string | undefined;
    for await (const chunk of this.#overflow.with(commits, this.#position, resolvedTs)) {
      for (const change of chunk) {
        if (prefix === undefined || !change.key.startsWith(prefix)) {
          this.#endCommit();
          if (log.isFull) await this.#flush();
          checkRunning(this.#data.run);
          [prefix, this.#adding] = [timestampKeyOf(change), commitTsOf(change)];
        } else if (log.needsPart) await log.writePart(change.key);
        log.add(change);
      }
    }
    this.#endCommit();
    if (log.isFull) await this.#flush();
  }

  #endCommit(): void {
    [this.#position, this.#adding] = [this.#adding ?? this.#position, undefined];
  }

  async #onResolved(resolvedTs: Timestamp): Promise<void> {
    this.#position = resolvedTs;
    if (resolvedTs === this.#log.last.to) return;
    const isDue = ({ waitsFor }: OpenGap): boolean =>
      waitsFor !== undefined && waitsFor <= resolvedTs;
    this.#gaps = this.#gaps.filter((gap) => !(gap.isCaptured && isDue(gap)));
    const captures = new Map<OpenGap, OpenGap>();
    for (const gap of this.#gaps.filter(isDue)) captures.set(gap, await this.#capture(gap));
    this.#gaps = this.#gaps.map((gap) => captures.get(gap) ?? gap);
    const isTime = this.#nowMs() - this.#storedAtMs >= this.#request.flushIntervalMs;
    if (isTime || captures.size > 0) await this.#flush();
    else if (this.#gaps.every(({ waitsFor }) => waitsFor !== undefined)) return;
    const now = await this.#now();
    this.#gaps = this.#gaps.map((gap) => ({ ...gap, waitsFor: gap.waitsFor ?? now }));
  }

  #addGap(range: KeyRange, cause: Gap["cause"], since = this.#position): void {
    const gap = { ...within(range, this.#backup), cause, after: since, files: [] };
    if (isEmptyRange(gap)) return;
    const isFull = this.#gaps.length >= MAX_GAPS;
    const isJoined = (other: Gap): boolean => isFull || !isEmptyRange(within(other, gap));
    const joined = this.#gaps.filter(isJoined);
    const after = joined.reduce((min, one) => (one.after < min ? one.after : min), gap.after);
    const whole = reported({ ...gap, ...hullOf([gap, ...joined]), after });
    this.#gaps = [...this.#gaps.filter((other) => !isJoined(other)), whole].sort(byStart);
    const isKnown = joined.some(({ start, end }) => start === whole.start && end === whole.end);
    if (!isKnown) this.#request.onGap(whole);
  }

  /** Stores all keys of the range at the current position. */
  async #capture(gap: OpenGap): Promise<OpenGap> {
    const files = await this.#log.writeCapture(this.#data.scan(gap, this.#position), gap);
    return { ...gap, files, isCaptured: true, waitsFor: undefined };
  }

  async #flush(): Promise<void> {
    if (this.#request.beforeSegment) await this.#request.beforeSegment(this.#position);
    const mark = await this.#advanceMark();
    if (mark === undefined) this.#request.onUnmarked?.();
    await this.#log.writeSegment(this.#position, this.#gaps, mark);
    this.#storedAtMs = this.#nowMs();
    this.#gaps = this.#gaps.map((gap) => ({ ...gap, files: [] }));
    this.#chain.add(this.#log.last);
    this.#watchChain();
    this.#hold.advance(this.#position);
    this.#report();
  }

  #report(): void {
    const { to: timestamp } = this.#log.last;
    const oracleMs = this.#nowMs() + this.#oracleOffsetMs;
    const lagMs = Math.max(0, Math.round(oracleMs - physicalOf(timestamp)));
    this.#request.onStatus({ timestamp, lagMs, ...this.#log.totals, gaps: this.#gaps.length });
  }

  async #now(): Promise<Timestamp> {
    const now = await this.#data.now();
    this.#oracleOffsetMs = physicalOf(now) - this.#nowMs();
    return now;
  }

  #nowMs(): number {
    return this.#data.cluster.ports.clock.nowMs();
  }
}

const reported = (gap: Gap): OpenGap => ({
  ...gap,
  files: [],
  isCaptured: false,
  waitsFor: undefined,
});
