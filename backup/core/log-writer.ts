/**
 * Appends to the log of a backup. A segment ends only between commits, so the files of a large
 * commit are written ahead as parts, and count once their segment lists them.
 */
import type { Key } from "../../engine/base/bytes.ts";
import type { KeyRange } from "../../engine/base/range.ts";
import type { Timestamp } from "../../engine/base/timestamp.ts";
import { cutIntoFiles } from "./backup.ts";
import type { Stored } from "./chain.ts";
import { dataFileName, DataFileWriter, type FileInfo } from "./data-file.ts";
import type { Entries, Entry } from "./entries.ts";
import { filesOf, type Gap, logOf, type Segment, timestampKey } from "./log-segment.ts";
import { writeSegment } from "./log-segment.ts";
import { checkRunning } from "./phase.ts";
import type { Run } from "./ports.ts";

export class LogWriter {
  /** What this run has stored. */
  readonly totals: { changes: number; bytes: number } = { changes: 0, bytes: 0 };
  /** The end of the stored log. */
  last: Segment;
  readonly #run: Run;
  readonly #backup: Stored;
  readonly #startedAt: Timestamp;
  #files = 0;
  #changes = new DataFileWriter();
  #changeCount = 0;
  #parts: FileInfo[] = [];

  /** `startedAt` keeps the names of its files apart from those that a killed run has left. */
  constructor(run: Run, backup: Stored, last: Segment, startedAt: Timestamp) {
    this.#run = run;
    this.#backup = backup;
    this.last = last;
    this.#startedAt = startedAt;
  }

  /** The segment should end with the current commit. */
  get isFull(): boolean {
    return this.#parts.length > 0 || this.#changes.bytes >= this.#run.sizes.fileBytes;
  }

  /** `writePart` must come before the next change. */
  get needsPart(): boolean {
    return this.#changes.bytes >= 2 * this.#run.sizes.fileBytes;
  }

  /** Keys ascend. */
  add(change: Entry): void {
    this.#changes.add(change);
    this.#changeCount += 1;
  }

  /** `end` is the key of the next change. */
  async writePart(end: Key): Promise<void> {
    const start = this.#parts.at(-1)?.end ?? timestampKey(this.last.to + 1n);
    this.#parts.push(await this.#writeFile(this.#changes, { start, end }));
    this.#changes = new DataFileWriter();
  }

  /** Stores the keys of a gap, for the next segment to list. */
  async writeCapture(entries: Entries, range: KeyRange): Promise<FileInfo[]> {
    const files: FileInfo[] = [];
    await cutIntoFiles(entries, range, this.#run.sizes.fileBytes, async (writer, covered) => {
      files.push(await this.#writeFile(writer, covered));
    });
    return files;
  }

  /** All commits up to `to` have been added, and no others. */
  async writeSegment(to: Timestamp, gaps: readonly Gap[], mark: bigint | undefined): Promise<void> {
    const { last, totals } = this;
    const segment: Segment = {
      number: last.number + 1,
      from: last.to,
      to,
      gaps,
      mark,
      parts: this.#parts,
      lastWithFiles: filesOf(last).length > 0 ? last.number : last.lastWithFiles,
    };
    totals.bytes += await writeSegment(this.#backup, segment, this.#changes, this.#run.digest);
    totals.changes += this.#changeCount;
    [this.#changes, this.#changeCount, this.#parts] = [new DataFileWriter(), 0, []];
    this.last = segment;
  }

  async #writeFile(writer: DataFileWriter, range: KeyRange): Promise<FileInfo> {
    checkRunning(this.#run);
    const name = `${this.#startedAt}-${dataFileName((this.#files += 1))}`;
    const { info, bytes } = writer.finish(name, this.#backup.id, range, this.#run.digest);
    await logOf(this.#backup).write(name, bytes);
    this.totals.bytes += bytes.length;
    return info;
  }
}
