/**
 * Has the stores make a backup's data files (docs/design/backups.md#backups). A store writes a file
 * itself if it can. Otherwise the file is its reply, and is stored without being decoded.
 */
import { EMPTY_KEY, hex, type Key, keyAfter, keyFromBytes } from "../../engine/base/bytes.ts";
import type { KeyRange } from "../../engine/base/range.ts";
import { StorageBackend } from "../../engine/protocol/gen/brpb.ts";
import { BackupLocation, type DataFile } from "../../engine/protocol/gen/kvrpcpb.ts";
import { lengthOf } from "../../engine/storage/backup-file/format.ts";
import { fileHeader } from "../../engine/storage/backup-file/writer.ts";
import { DATA_FILE, dataFileName, type FileInfo, MAX_FILE_BYTES } from "./data-file.ts";
import { FileRequests, type Made, needsRows } from "./file-requests.ts";
import { PLAN } from "./manifest.ts";
import type { BackupJob } from "./plan.ts";
import { damaged, type Run, type Totals } from "./ports.ts";

export interface StoreLocation {
  readonly storage: StorageBackend;
  /** Empty unless the backup is encrypted. */
  readonly secret: Uint8Array;
}

export interface Ways {
  /** Files that the stores have written, and files that they have sent. */
  written: number;
  sent: number;
  /** Why the first of those was sent. */
  problem: string | undefined;
  /** Key ranges that were read row by row, or compared with the base. */
  scanned: number;
}

const NO_ADMIN = "only an administrator may have the stores write files";

export class StoreFiles {
  readonly ways: Ways = { written: 0, sent: 0, problem: undefined, scanned: 0 };
  /** The cluster has feature level 6. */
  isCompressed = false;
  readonly #run: Run;
  readonly #job: BackupJob;
  readonly #files: FileInfo[];
  readonly #requests: FileRequests;
  /** Stores that have not written a file, and are not asked again. */
  readonly #sending = new Set<number>();
  #location: BackupLocation | undefined;
  #number = 0;

  private constructor(run: Run, job: BackupJob, files: FileInfo[]) {
    this.#run = run;
    this.#job = job;
    this.#files = files;
    this.#requests = new FileRequests(job.data, job.plan.timestamp);
  }

  /** Adds to `files`, which begins with those of earlier runs. The plan must have been written. */
  static async open(
    run: Run,
    job: BackupJob,
    location: StoreLocation | string | undefined,
    files: FileInfo[],
  ): Promise<StoreFiles> {
    const { plan, data, state } = job;
    const self = new StoreFiles(run, job, files);
    const first = { start: plan.start, end: keyAfter(plan.start) };
    self.isCompressed = needsRows(data)
      ? job.hasNewStores
      : job.hasNewStores && (await self.#ask(first, 0n)).file !== undefined;
    if (state !== "new") {
      for (const name of await plan.directory.list())
        if (DATA_FILE.test(name)) self.#number = Math.max(self.#number, Number.parseInt(name, 10));
      // A store may still be writing a file for an earlier run, whose name must not be used again.
      if (self.#makesFiles) self.#number += Math.ceil(1e3 + 1e6 * data.cluster.ports.random.next());
    }
    if (typeof location === "string") self.ways.problem = location;
    else if (location !== undefined && self.#makesFiles) {
      const bytes = await plan.directory.read(PLAN, MAX_FILE_BYTES);
      const planDigest = run.digest(bytes ?? damaged(plan.directory, PLAN, "is missing"));
      const storage = StorageBackend.encode(location.storage);
      self.#location = BackupLocation.make({ storage, secret: location.secret, planDigest });
    }
    return self;
  }

  /** Stores list only the changes since a base whose mark they can check. Raw data has none. */
  get #makesFiles(): boolean {
    const { data, bases, hasBackupMarks } = this.#job;
    const [base] = bases;
    const knowsChanges = hasBackupMarks && base?.mark !== undefined;
    return this.isCompressed && !needsRows(data) && (base === undefined || knowsChanges);
  }

  nextName(): string {
    return dataFileName((this.#number += 1));
  }

  /** Saves `range`, and calls `scan` for the ranges of which the stores make no files. */
  async save(
    range: KeyRange,
    totals: Totals,
    scan: (range: KeyRange) => Promise<void>,
  ): Promise<void> {
    const baseTs = this.#job.bases[0]?.timestamp ?? 0n;
    // One file is stored while the next is made.
    let storing: Promise<void> | undefined;
    try {
      for (let start: Key | undefined = range.start; start !== undefined;) {
        const rest: KeyRange = { start, end: range.end };
        const made = this.#makesFiles ? await this.#ask(rest, baseTs) : undefined;
        await storing;
        let { end }: KeyRange = made?.range ?? rest;
        if (made?.file === undefined || made.file.hasUnknownChanges) {
          this.ways.scanned += 1;
          await scan({ start, end });
        } else {
          end = keyFromBytes(made.file.limit);
          storing = this.#store(made, made.file, totals);
          storing.catch(() => undefined);
        }
        start = end === range.end || end === EMPTY_KEY ? undefined : end;
      }
    } finally {
      await storing;
    }
  }

  /** Checks that all files are here. Returns the names of others, whose replies were lost. */
  async strayFiles(): Promise<readonly string[]> {
    const { plan, state } = this.#job;
    if (this.#location === undefined && state === "new") return [];
    const names = new Set((await plan.directory.list()).filter((name) => DATA_FILE.test(name)));
    for (const { name } of this.#files)
      if (!names.delete(name)) damaged(plan.directory, name, "is missing");
    return [...names];
  }

  async #store(made: Made, file: DataFile, totals: Totals): Promise<void> {
    const { plan } = this.#job;
    const { puts, deletes, expiring, dataBytes } = file;
    const range = { start: made.range.start, end: keyFromBytes(file.limit) };
    let { name } = made;
    let { sha256, fileBytes: size } = file;
    if (sha256 !== "") this.ways.written += 1;
    else {
      if (name !== "") {
        this.#sending.add(made.storeId);
        this.ways.problem ??= `store ${made.storeId}: ${file.problem || NO_ADMIN}`;
      }
      // The store may yet finish a write that has taken too long.
      name = this.nextName();
      const body = [fileHeader(plan.id, range), ...file.buffers];
      const digest = this.#run.digest(body);
      [sha256, size] = [hex(digest), lengthOf(body) + digest.length];
      await plan.directory.write(name, [...body, digest]);
      this.ways.sent += 1;
    }
    this.#files.push({ name, ...range, bytes: size, puts, deletes, expiring, dataBytes, sha256 });
    totals.keys += puts + deletes;
    totals.bytes += dataBytes;
  }

  /** The first file of `whole`. */
  #ask(whole: KeyRange, baseVersion: bigint): Promise<Made> {
    return this.#requests.first(whole, (storeId) => {
      const location = this.#sending.has(storeId) ? undefined : this.#location;
      // Each attempt has a name of its own, because each may write a different file.
      const name = location === undefined ? "" : this.nextName();
      const baseMark = this.#job.bases[0]?.mark ?? 0n;
      return { backupId: this.#job.plan.id, baseVersion, baseMark, location, name };
    });
  }
}
