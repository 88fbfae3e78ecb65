/**
 * Stores the change feed behind a backup (docs/operate/backup.md). The last segment is the only
 * record of progress, and a GC barrier stays at its end.
 *
 * Where the feed reports a gap, the range is read again and stored. Such a capture is exact only if
 * no other ingestion or range deletion overlapped it. So it waits until the feed has passed the
 * report, and the gap stays listed until the feed has also passed the end of the capture.
 */
import type { Key } from "../../base/bytes.ts";
import { hullOf, isEmptyRange, type KeyRange, within } from "../../base/range.ts";
import { physicalOf, type Timestamp } from "../../base/timestamp.ts";
import { ClientError } from "../errors.ts";
import { type FeedEvent, followChanges } from "../feed/consumer.ts";
import { cutIntoFiles, takeBackup } from "./backup.ts";
import type { Stored } from "./chain.ts";
import type { ClusterData } from "./cluster-data.ts";
import { dataFileName, DataFileWriter, type FileInfo } from "./data-file.ts";
import {
  type Gap,
  lastSegmentNumber,
  logOf,
  readSegment,
  type Segment,
  timestampKey,
  writeSegment,
} from "./log-segment.ts";
import { byStart } from "./manifest.ts";
import { clusterInfo, GcBarrier } from "./pd-calls.ts";
import { isCancellation } from "./phase.ts";
import { type BackupRequest, planBackup } from "./plan.ts";
import { BackupError, refuse, type Run } from "./ports.ts";

/** More are joined into one. */
const MAX_GAPS = 1024;

export interface FollowRequest extends Omit<BackupRequest, "resume"> {
  readonly flushIntervalMs: number;
  /** Called at the start of the log, and after each segment. */
  readonly onStatus: (status: LogStatus) => void;
  /** Called when a range becomes inexact. */
  readonly onGap: (gap: Gap) => void;
  /** Called when the cluster did not answer in time. The run goes on. */
  readonly onRetry: (problem: string) => void;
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
  const { state, plan, data } = await planBackup(run, { ...request, resume: true });
  if (data.isRaw) refuse("--follow does not apply to raw data, which has no versions");
  if (!(await clusterInfo(run, data.cluster)).hasChangeFeed) {
    refuse("--follow needs feature level 3: upgrade all nodes");
  }
  let backup = plan;
  if (state !== "complete") {
    const onCopied = (copied: Stored): Promise<void> =>
      barrierOf(data, copied, copied.timestamp).holdDuring(() => Promise.resolve());
    [backup] = await takeBackup(run, { ...request, resume: true, onCopied });
  }
  const number = await lastSegmentNumber(backup);
  const { to, gaps } =
    number === 0
      ? { to: backup.timestamp, gaps: [] }
      : await readSegment(backup, number, run.digest);
  run.onPhase({ phase: "following", parts: 0, partsDone: 0, keys: 0, bytes: 0 });
  await new Follower(data, backup, request, { number, to, gaps }).run();
}

const barrierOf = ({ run, cluster }: ClusterData, { id }: Stored, at: Timestamp): GcBarrier =>
  new GcBarrier(run, cluster, `rutile-log-${id}`, at);

class Follower {
  readonly #data: ClusterData;
  readonly #backup: Stored;
  readonly #request: FollowRequest;
  readonly #barrier: GcBarrier;
  readonly #totals = { changes: 0, bytes: 0 };
  #stored: Pick<Segment, "number" | "to">;
  #storedAtMs = -Infinity;
  /** How far the oracle is ahead of the local clock. */
  #oracleOffsetMs = 0;
  /** All commits up to it are stored or in `#changes`. */
  #position: Timestamp;
  #changes = new DataFileWriter();
  #changeCount = 0;
  /** Disjoint, in key order. */
  #gaps: readonly OpenGap[];

  constructor(
    data: ClusterData,
    backup: Stored,
    request: FollowRequest,
    last: Omit<Segment, "from">,
  ) {
    this.#data = data;
    this.#backup = backup;
    this.#request = request;
    this.#barrier = barrierOf(data, backup, last.to);
    this.#stored = last;
    this.#position = last.to;
    this.#gaps = last.gaps.map(reported);
  }

  async run(): Promise<void> {
    for (let hasExpired = false; ;) {
      try {
        if (hasExpired) await this.#skipToNow();
        hasExpired = false;
        await this.#barrier.holdDuring(() => this.#follow());
      } catch (error) {
        if (isCancellation(error)) break;
        if (!(error instanceof ClientError || error instanceof BackupError)) throw error;
        if (error.reason === "expired") hasExpired = true;
        else if (error.reason === "timeout") this.#request.onRetry(error.message);
        else throw error;
      }
    }
    if (this.#position > this.#stored.to) await this.#flush();
  }

  /** The commits in between are lost, so the whole range is a gap. */
  async #skipToNow(): Promise<void> {
    const now = await this.#data.now();
    this.#addGap(this.#backup, "expired");
    this.#position = now;
    this.#barrier.moveTo(now);
  }

  async #follow(): Promise<void> {
    const { cluster, run } = this.#data;
    const { start, end } = this.#backup;
    await this.#now();
    this.#report();
    const options = { start, end, from: this.#position, previous: false, signal: run.stop };
    for await (const event of followChanges(cluster, options)) {
      if (event.type === "gap") this.#addGap(event, event.cause);
      else if (event.type === "resolved") await this.#onResolved(event);
    }
  }

  async #onResolved(event: Extract<FeedEvent, { type: "resolved" }>): Promise<void> {
    const { commits, resolvedTs } = event;
    for (const { commitTs, changes } of commits) {
      const prefix = timestampKey(commitTs);
      for (const { key, value } of changes) {
        this.#changes.add({ key: (prefix + key) as Key, value, expiresAt: 0 });
      }
      this.#changeCount += changes.length;
      this.#position = commitTs;
      if (this.#changes.bytes >= this.#data.run.sizes.fileBytes) await this.#flush();
    }
    this.#position = resolvedTs;
    if (resolvedTs === this.#stored.to) return;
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

  #addGap(range: KeyRange, cause: Gap["cause"]): void {
    const gap = { ...within(range, this.#backup), cause, after: this.#position, files: [] };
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
    const { digest, sizes } = this.#data.run;
    const files: FileInfo[] = [];
    // A new timestamp keeps the names apart from those that a killed run has left.
    const prefix = await this.#now();
    let number = 0;
    const entries = this.#data.scan(gap, this.#position);
    await cutIntoFiles(entries, gap, sizes.fileBytes, async (writer, range) => {
      const name = `${prefix}-${dataFileName((number += 1))}`;
      const { info, bytes } = writer.finish(name, this.#backup.id, range, digest);
      await logOf(this.#backup).write(name, bytes);
      this.#totals.bytes += bytes.length;
      files.push(info);
    });
    return { ...gap, files, isCaptured: true, waitsFor: undefined };
  }

  async #flush(): Promise<void> {
    const [{ number, to: from }, to] = [this.#stored, this.#position];
    const segment = { number: number + 1, from, to, gaps: this.#gaps };
    const { digest } = this.#data.run;
    this.#totals.bytes += await writeSegment(this.#backup, segment, this.#changes, digest);
    this.#totals.changes += this.#changeCount;
    [this.#changes, this.#changeCount] = [new DataFileWriter(), 0];
    [this.#stored, this.#storedAtMs] = [segment, this.#nowMs()];
    this.#gaps = this.#gaps.map((gap) => ({ ...gap, files: [] }));
    this.#barrier.moveTo(to);
    this.#report();
  }

  #report(): void {
    const { to: timestamp } = this.#stored;
    const oracleMs = this.#nowMs() + this.#oracleOffsetMs;
    const lagMs = Math.max(0, Math.round(oracleMs - physicalOf(timestamp)));
    this.#request.onStatus({ timestamp, lagMs, ...this.#totals, gaps: this.#gaps.length });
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
