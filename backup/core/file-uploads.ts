/**
 * Restores ranges from whole data files, which the stores turn into tables
 * (docs/design/regions.md#ingestion). A store reads a file itself if it can. Otherwise the file
 * passes through the command, which does not decode it. So does one that the command has built.
 */
import { EMPTY_KEY, hex, type Key } from "../../engine/base/bytes.ts";
import { type KeyRange, within } from "../../engine/base/range.ts";
import type { Timestamp } from "../../engine/base/timestamp.ts";
import * as kvrpcpb from "../../engine/protocol/gen/kvrpcpb.ts";
import type { Store } from "../../engine/protocol/gen/metapb.ts";
import { GetAllStoresRequest } from "../../engine/protocol/gen/pdpb.ts";
import type { EntryCounts } from "../../engine/storage/backup-file/format.ts";
import { type Located, REPEATABLE, type Sent } from "../../client/core/routing/cluster.ts";
import { MessageTooLarge } from "../../client/core/calls/call-errors.ts";
import type { ChainFiles } from "./chain-files.ts";
import { type Chain, filesIn, openFile, type Stored } from "./chain.ts";
import type { ClusterData } from "./cluster-data.ts";
import type { FileInfo } from "./data-file.ts";
import { withoutPrefix, withPrefix } from "./entries.ts";
import { callPd } from "../../client/core/pd/calls.ts";
import { backoffOf } from "./ports.ts";

const UPLOAD_ATTEMPTS = 3;
/** A busy store may ingest an upload this slowly. Sending it again would only add to its work. */
const LEAST_BYTES_PER_MS = 200;
/** Half of the least limit that a store has for a message. */
export const MAX_UPLOADED_FILE_BYTES: number = 32 << 20;
/** Less than this fraction of an upload is not worth a flush. */
const LEAST_FRACTION = 1 / 24;

type Method = "KvImport" | "RawBatchPut";

/** A range in the backup's keys. */
export interface Section extends KeyRange {
  /** False if the command must send batches. */
  readonly takesFiles: boolean;
}

export interface RestoreWays {
  /** Files that the stores have read, and files that have passed through the command. */
  read: number;
  sent: number;
  /** Why the first of those was sent that a store could have read. */
  problem: string | undefined;
  /** Files that the command has made by merging changes. */
  merged: number;
  /** Key ranges whose files were refused, and why the first was. */
  refused: number;
  refusal: string | undefined;
}

export const dataSizeOf = ({ bytes, dataBytes = 0 }: FileInfo): number =>
  Math.max(bytes, dataBytes);

/** What a store compares when it checks a file. */
export function descriptionOf(file: KeyRange & EntryCounts): string {
  const { start, end, puts, deletes, expiring, dataBytes } = file;
  return [hex(start), hex(end), puts, deletes, expiring, dataBytes ?? ""].join(",");
}

export class FileUploads {
  readonly ways: RestoreWays = {
    read: 0,
    sent: 0,
    problem: undefined,
    merged: 0,
    refused: 0,
    refusal: undefined,
  };
  readonly #data: ClusterData;
  readonly #chain: readonly Stored[];
  readonly #prefix: Key;
  readonly #location: kvrpcpb.BackupLocation | undefined;
  /** Stores that have not read a file, and are not asked again. */
  readonly #unable = new Set<number>();
  /** The stores that check files, in turn. */
  #checkers: readonly Store[];
  #checks = 0;
  /** Why stores do not read the files. */
  #problem: string | undefined;

  /** Undefined if the stores take no files of this backup. */
  static async open(
    data: ClusterData,
    chain: Chain,
    prefix: Key,
  ): Promise<FileUploads | undefined> {
    if (data.cf !== "" || data.run.sizes.uploadBytes === 0) return undefined;
    const { stores } = await callPd(data.cluster, data.backoff(), "GetAllStores", (header) =>
      GetAllStoresRequest.make({ header, excludeTombstoneStores: true }),
    );
    return new FileUploads(data, chain, prefix, stores);
  }

  /** For files that the command builds, and that belong to no backup. */
  static ofBuiltFiles(data: ClusterData): Pick<FileUploads, "upload"> {
    return new FileUploads(data, [], EMPTY_KEY, []);
  }

  private constructor(
    data: ClusterData,
    chain: readonly Stored[],
    prefix: Key,
    stores: readonly Store[],
  ) {
    this.#data = data;
    this.#chain = chain;
    this.#prefix = prefix;
    this.#checkers = stores;
    const isLocated = !data.isRaw && chain.length > 0;
    const location = isLocated ? data.run.locate?.(this.#full.directory) : undefined;
    if (typeof location === "string") this.#problem = location;
    else this.#location = location;
  }

  get #full(): Stored {
    return this.#chain.at(-1)!;
  }

  /** True if a store has read the file, and found it to match the manifest. */
  readonly isIntact = async (backup: Stored, info: FileInfo): Promise<boolean> => {
    const { cluster, run } = this.#data;
    const store = this.#checkers[this.#checks++ % this.#checkers.length];
    const isAsked = backup === this.#full && info.puts > 0 && info.bytes <= MAX_UPLOADED_FILE_BYTES;
    if (store === undefined || this.#location === undefined || !isAsked) return false;
    const source = { ...this.#sourceOf(info), description: descriptionOf(info) };
    const request = kvrpcpb.ImportRequest.make({ file: kvrpcpb.UploadedFile.make({ source }) });
    const options = { timeoutMs: Math.min(run.timeoutMs, REPEATABLE.timeoutMs), signal: run.stop };
    const call = { method: "KvImport", request } as const;
    const answer = await cluster.ports.transport.tikv(store.address, call, options);
    const reply = answer.ok && answer.reply.method === "KvImport" ? answer.reply : undefined;
    if (reply?.response.restored !== undefined) return true;
    if (reply?.response.regionError?.serverIsBusy !== undefined) return false;
    this.#checkers = this.#checkers.filter((other) => other !== store);
    if (reply?.response.unread) this.#noteUnable(store.id, reply.response.unread);
    return false;
  };

  #sourceOf({ name, bytes: fileBytes, sha256 }: FileInfo): kvrpcpb.StoredFile {
    return kvrpcpb.StoredFile.make({ location: this.#location, name, fileBytes, sha256 });
  }

  #noteUnable(storeId: number, problem: string): void {
    this.#unable.add(storeId);
    this.#problem ??= `store ${storeId}: ${problem}`;
  }

  /** Cuts `range` at the full backup's file borders into uploads. */
  *sections(range: KeyRange): Generator<Section, void, undefined> {
    const { uploadBytes } = this.#data.run.sizes;
    let [start, bytes, didFit] = [range.start, 0, true];
    const upTo = (end: Key): Section => ({
      start,
      end,
      takesFiles: didFit && bytes >= LEAST_FRACTION * uploadBytes,
    });
    for (const file of filesIn(this.#full, range)) {
      const own = within(file, range);
      const changes = this.#chain.slice(0, -1).flatMap((backup) => filesIn(backup, own));
      const fits = [file, ...changes].every((one) => dataSizeOf(one) <= MAX_UPLOADED_FILE_BYTES);
      if (file.start > start && (fits !== didFit || bytes >= uploadBytes)) {
        yield upTo(file.start);
        [start, bytes] = [file.start, 0];
      }
      didFit = fits;
      for (const one of [file, ...changes.filter((change) => change.start >= own.start)])
        if (one.puts > 0) bytes += dataSizeOf(one);
    }
    yield upTo(range.end);
  }

  /**
   * Sends one upload for each region. Returns the ranges of the target that are not known to be
   * written. An upload is lost if its region splits or changes its leader.
   */
  async upload(
    section: KeyRange,
    filesFor: (target: KeyRange) => ChainFiles,
    commitTs: Timestamp,
    onWritten: (rows: kvrpcpb.RestoredRows) => void,
  ): Promise<readonly KeyRange[]> {
    const data = this.#data;
    const whole = withPrefix(this.#prefix, section);
    const failed: KeyRange[] = [];
    for (let start: Key | undefined = whole.start, attempts = 1; start !== undefined; attempts++) {
      const located: Located = await data.cluster.locate(data.backoff(), start);
      const range: KeyRange = within({ start, end: whole.end }, located);
      const written = await this.#uploadTo(located, range, filesFor(range), commitTs);
      if (typeof written !== "string") onWritten(written);
      else if (attempts < UPLOAD_ATTEMPTS) continue;
      else {
        failed.push(range);
        this.ways.refused += 1;
        this.ways.refusal ??= written;
      }
      [start, attempts] = [range.end === whole.end ? undefined : range.end, 0];
    }
    return failed;
  }

  /** A text says why it has failed. */
  async #uploadTo(
    located: Located,
    target: KeyRange,
    files: ChainFiles,
    commitVersion: Timestamp,
  ): Promise<kvrpcpb.RestoredRows | string> {
    const { cluster, run, isRaw } = this.#data;
    const taken = { read: 0, sent: 0, merged: 0 };
    const own = withoutPrefix(this.#prefix, target);
    const range = kvrpcpb.KeyRange.make({ startKey: target.start, endKey: target.end });
    const digit = (): string => Math.floor(16 * cluster.ports.random.next()).toString(16);
    const uuid = Array.from({ length: 16 }, digit).join("");
    let uploadBytes = 0;
    let restored = kvrpcpb.RestoredRows.make();
    try {
      for (let next = await files.next(), offset = 0; next.done !== true; offset++) {
        const current = next.value;
        next = await files.next();
        const upload = { uuid, offset, last: next.done === true };
        const dataBytes = current.type === "built" ? current.dataBytes : dataSizeOf(current.info);
        const sizes = { startLength: own.start.length, dataBytes };
        uploadBytes += dataBytes;
        // The reply to the last file waits for the ingestion.
        const extraMs = upload.last
          ? 1000 * Math.floor(uploadBytes / LEAST_BYTES_PER_MS / 1000)
          : 0;
        const backoff = backoffOf({ ...run, timeoutMs: run.timeoutMs + extraMs }, cluster);
        const timeoutMs = REPEATABLE.timeoutMs + extraMs;
        const options = { ...REPEATABLE, timeoutMs, isFenced: isRaw };
        let { storeId } = located.route.peer;
        const send = (data: Partial<kvrpcpb.UploadedFile>): Promise<Sent<Method>> =>
          cluster.sendTo<Method>(backoff, located, options, (context) => {
            storeId = context.peer?.storeId ?? storeId;
            const file = kvrpcpb.UploadedFile.make({ ...sizes, ...data });
            const fields = { context, upload, range, file };
            if (isRaw)
              return { method: "RawBatchPut", request: kvrpcpb.RawBatchPutRequest.make(fields) };
            const request = kvrpcpb.ImportRequest.make({ ...fields, commitVersion });
            return { method: "KvImport", request };
          });
        const mayRead = this.#location !== undefined && !this.#unable.has(storeId);
        let sent =
          mayRead && current.type === "unchanged"
            ? await send({ source: this.#sourceOf(current.info) })
            : undefined;
        const unread =
          sent?.type === "reply" && "unread" in sent.response ? sent.response.unread : "";
        if (unread !== "") this.#noteUnable(storeId, unread);
        if (sent !== undefined && unread === "") taken.read += 1;
        else {
          const { bytes: content } =
            current.type === "built"
              ? current
              : await openFile(this.#full, current.info, run.digest);
          taken[current.type === "built" && current.isMerged ? "merged" : "sent"] += 1;
          if (current.type === "unchanged") this.ways.problem ??= this.#problem;
          sent = await send({ content });
        }
        if (sent.type === "moved") return "the region has changed";
        const { error, restored: rows } = sent.response;
        if (error !== "" || (upload.last && rows === undefined)) return error;
        restored = rows ?? restored;
      }
    } catch (error) {
      if (error instanceof MessageTooLarge) return error.message;
      throw error;
    }
    for (const way of ["read", "sent", "merged"] as const) this.ways[way] += taken[way];
    return restored;
  }
}
