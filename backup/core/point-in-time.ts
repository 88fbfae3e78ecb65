/**
 * Reads a backup as of a time in its log. The log is in commit order and a restore needs key
 * order, so the changes are sorted into temporary incremental backups on top of the snapshot.
 */
import { EMPTY_KEY, inRange, type Key } from "../../engine/base/bytes.ts";
import {
  EVERYWHERE,
  hullOf,
  isEmptyRange,
  type KeyRange,
  within,
} from "../../engine/base/range.ts";
import type { Timestamp } from "../../engine/base/timestamp.ts";
import { cutIntoFiles } from "./backup.ts";
import { chainCursors } from "./chain-files.ts";
import { type Chain, checkFiles, readBackup, type Stored } from "./chain.ts";
import { asChange, joinFiles } from "./comparison.ts";
import { dataFileName, type FileInfo } from "./data-file.ts";
import { type Entries, type Entry, newestOf, sizeOf } from "./entries.ts";
import {
  captureOf,
  changesOf,
  type Gap,
  lastSegmentNumber,
  partsOf,
  type ReadSegment,
  readLog,
  readSegment,
  timestampKey,
  userKeyOf,
} from "./log-segment.ts";
import { bestEffort } from "./pd-calls.ts";
import { checkRunning } from "./phase.ts";
import { BackupError, type Directory, type Progress, type Run } from "./ports.ts";

/** Changes are sorted in memory in runs of this many data files' size. */
const FILES_IN_MEMORY = 16;
/** What a key in a `Map` takes beside its bytes. */
const ENTRY_OVERHEAD_BYTES = 200;
/** So many sorted runs of one level are merged into one of the next. */
const RUNS_PER_LEVEL = 8;
const CHUNK_ENTRIES = 1024;
const SEGMENTS_AHEAD_PER_WORKER = 2;

/** The times that can be restored: from the snapshot's up to `to`. */
export interface LogExtent {
  readonly segments: number;
  readonly to: Timestamp;
}

export interface PointInTime {
  readonly chain: Chain;
  /** Where the result may differ from the snapshot of that time. */
  readonly gaps: readonly Gap[];
}

export interface PointRequest {
  readonly chain: Chain;
  readonly log: LogExtent;
  /** From the timestamp of the snapshot to the end of the log. */
  readonly timestamp: Timestamp;
  /** Only these keys of the result may be read. */
  readonly range: KeyRange;
  /** The directory that holds the sorted changes for as long as the result is used. */
  readonly scratch: Directory;
  /** Names the files of the sorted changes, if `scratch` may hold other files too. */
  readonly nextName?: () => string;
}

/** In the times after `after` up to `to`, keys of the range may be inexact. */
export interface InexactPeriod extends Omit<Gap, "files"> {
  readonly to: Timestamp;
}

export interface CheckedLog extends LogExtent {
  readonly changes: number;
  readonly bytes: number;
  /** Disjoint in time, and ascending. */
  readonly inexact: readonly InexactPeriod[];
}

/** If the last segment is damaged, the log is taken to reach `wanted`, which may lie before it. */
export async function logExtent(run: Run, backup: Stored, wanted?: Timestamp): Promise<LogExtent> {
  const segments = await lastSegmentNumber(backup);
  if (segments === 0) return { segments, to: backup.timestamp };
  try {
    return { segments, to: (await readSegment(backup, segments, run.digest)).to };
  } catch (error) {
    const isDamaged = error instanceof BackupError && error.reason === "damaged";
    if (!isDamaged || wanted === undefined) throw error;
    return { segments, to: wanted };
  }
}

export async function chainAt(run: Run, request: PointRequest): Promise<PointInTime> {
  const { chain, log, timestamp, range } = request;
  if (timestamp === chain[0].timestamp) return { chain, gaps: [] };
  const sorter = new ChangeSorter(run, request);
  const beyond = timestampKey(timestamp + 1n);
  let gaps: readonly Gap[] = [];
  for await (const segment of segmentsOf(run, chain[0], log)) {
    for await (const chunk of changesOf(chain[0], segment, beyond, run.digest)) {
      checkRunning(run);
      for (const change of chunk) {
        const key = userKeyOf(change);
        if (inRange(key, range.start, range.end) && sorter.add(key, change)) await sorter.spill();
      }
    }
    gaps = segment.gaps.filter((gap) => !isEmptyRange(within(gap, range)));
    if (segment.to <= timestamp) await sorter.replace(gaps.filter(({ files }) => files.length > 0));
    if (segment.to >= timestamp) break;
  }
  await sorter.spill();
  const [newest, ...older] = sorter.chain();
  return {
    chain: [{ ...newest, timestamp }, ...older],
    gaps: gaps.filter(({ after }) => after < timestamp),
  };
}

/** Reads every file of the log. */
export async function checkLog(run: Run, backup: Stored, log: LogExtent): Promise<CheckedLog> {
  const totals = { changes: 0, bytes: 0 };
  const listed: Stored[] = [];
  const inexact: InexactPeriod[] = [];
  for await (const { changes, bytes, parts, gaps, to } of segmentsOf(run, backup, log)) {
    totals.changes += changes.length;
    totals.bytes += bytes;
    for (const part of parts) {
      totals.changes += part.puts + part.deletes;
      totals.bytes += part.bytes;
    }
    if (parts.length > 0) listed.push(partsOf(backup, parts));
    for (const gap of gaps) {
      if (gap.files.length > 0) listed.push(captureOf(backup, gap));
      for (const file of gap.files) totals.bytes += file.bytes;
      let period: InexactPeriod = { ...hullOf([gap]), cause: gap.cause, after: gap.after, to };
      while (inexact.length > 0 && inexact.at(-1)!.to >= period.after) {
        const last = inexact.pop()!;
        const first = last.after <= period.after ? last : period;
        period = { ...first, ...hullOf([last, period]), to };
      }
      if (period.after < to) inexact.push(period);
    }
  }
  const [first, ...rest] = listed;
  if (first !== undefined) await checkFiles(run, [first, ...rest], EVERYWHERE);
  return { ...log, ...totals, inexact };
}

async function* segmentsOf(
  run: Run,
  backup: Stored,
  { segments: total }: LogExtent,
): AsyncGenerator<ReadSegment, void, undefined> {
  const progress: Progress = { phase: "reading the log", total, done: 0, keys: 0, bytes: 0 };
  run.onPhase(progress);
  const ahead = run.concurrency * SEGMENTS_AHEAD_PER_WORKER;
  for await (const segment of readLog(backup, total, ahead, run.digest)) {
    checkRunning(run);
    progress.done += 1;
    progress.keys += segment.changes.length;
    progress.bytes += segment.bytes;
    yield segment;
  }
}

/** An external merge sort that keeps the last change of each key. */
class ChangeSorter {
  readonly #run: Run;
  readonly #request: PointRequest;
  readonly #memory = new Map<Key, Entry>();
  #memoryBytes = 0;
  /** Newest first, so their levels ascend. */
  #runs: { readonly level: number; readonly backup: Stored }[] = [];
  #files = 0;

  constructor(run: Run, request: PointRequest) {
    this.#run = run;
    this.#request = request;
  }

  /** Without what is in memory. */
  chain(): Chain {
    const [newest, ...older] = [...this.#runs.map(({ backup }) => backup), ...this.#request.chain];
    return [newest!, ...older];
  }

  /** Returns true if it is time to spill. */
  add(key: Key, { value, expiresAt }: Entry): boolean {
    const old = this.#memory.get(key);
    // A view would retain its whole segment.
    const entry = { key, value: value?.slice(), expiresAt };
    this.#memory.set(key, entry);
    const size = (one: Entry): number => sizeOf(one) + ENTRY_OVERHEAD_BYTES;
    this.#memoryBytes += size(entry) - (old?.value === undefined ? 0 : size(old));
    return this.#memoryBytes >= FILES_IN_MEMORY * this.#run.sizes.fileBytes;
  }

  async spill(): Promise<void> {
    if (this.#memory.size === 0) return;
    await this.#addRun(sorted(this.#memory), 0);
    this.#memory.clear();
    this.#memoryBytes = 0;
  }

  /** Makes the ranges hold exactly the keys of their captures. */
  async replace(gaps: readonly Gap[]): Promise<void> {
    if (gaps.length === 0) return;
    await this.spill();
    const [run, { range }, chain] = [this.#run, this.#request, this.chain()];
    const snapshot = this.#request.chain[0];
    async function* differences(): Entries {
      for (const gap of gaps) {
        const wanted = within(gap, range);
        const captured = chainCursors(run, [captureOf(snapshot, gap)], wanted);
        yield* joinFiles(chainCursors(run, chain, wanted), captured, EMPTY_KEY, asChange);
      }
    }
    await this.#addRun(differences(), 0);
  }

  async #addRun(entries: Entries, level: number): Promise<void> {
    const { digest, sizes } = this.#run;
    const { chain, range, scratch: directory } = this.#request;
    const files: FileInfo[] = [];
    await cutIntoFiles(entries, range, sizes.fileBytes, async (writer, covered) => {
      checkRunning(this.#run);
      const name = this.#request.nextName?.() ?? dataFileName((this.#files += 1));
      const { info, bytes } = writer.finish(name, chain[0].id, covered, digest);
      await directory.write(name, bytes);
      files.push(info);
    });
    const backup = { ...chain[0], directory, files, base: { path: "", sha256: "" } };
    this.#runs.unshift({ level, backup });
    if (this.#runs[RUNS_PER_LEVEL - 1]?.level !== level) return;
    const merged = this.#runs.splice(0, RUNS_PER_LEVEL).map((one) => one.backup);
    const newest = newestOf(merged.map((one) => readBackup(one, range, digest)));
    await this.#addRun(newest, level + 1);
    for (const { name } of merged.flatMap((one) => one.files))
      await bestEffort(() => directory.remove(name));
  }
}

async function* sorted(changes: ReadonlyMap<Key, Entry>): Entries {
  const entries = [...changes.values()].sort((a, b) => (a.key < b.key ? -1 : 1));
  for (let at = 0; at < entries.length; at += CHUNK_ENTRIES)
    yield entries.slice(at, at + CHUNK_ENTRIES);
}
