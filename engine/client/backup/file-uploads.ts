/**
 * Restores ranges from whole data files, which the stores turn into tables
 * (docs/design/026-ingestion.md). The command does not decode them.
 */
import { EMPTY_KEY, type Key, prefixEnd } from "../../base/bytes.ts";
import { allows, levelOfTag } from "../../base/features.ts";
import { type KeyRange, within } from "../../base/range.ts";
import type { Timestamp } from "../../base/timestamp.ts";
import * as kvrpcpb from "../../protocol/gen/kvrpcpb.ts";
import { GetAllStoresRequest } from "../../protocol/gen/pdpb.ts";
import { type Located, REPEATABLE } from "../cluster.ts";
import { MessageTooLarge } from "../reply-size.ts";
import { type Chain, filesIn, openFile, readBackup, type Stored } from "./chain.ts";
import type { ClusterData } from "./cluster-data.ts";
import type { FileInfo } from "./data-file.ts";
import { nextChunk } from "./entries.ts";
import { callPd } from "./pd-calls.ts";

const UPLOAD_ATTEMPTS = 3;
/** Half of the least limit that a store has for a message. */
export const MAX_UPLOADED_FILE_BYTES: number = 32 << 20;
/** Less than this fraction of an upload is not worth a flush. */
const LEAST_FRACTION = 1 / 24;

/** A range in the backup's keys. */
export interface Section extends KeyRange {
  /** False if the command must merge its rows. */
  readonly hasWholeFiles: boolean;
}

export interface RestoreWays {
  /** Files that have passed through the command undecoded. */
  sent: number;
  /** Key ranges whose files were refused, and why the first was. */
  refused: number;
  refusal: string | undefined;
}

export const dataSizeOf = ({ bytes, dataBytes = 0 }: FileInfo): number =>
  Math.max(bytes, dataBytes);

export const withPrefix = (prefix: Key, { start, end }: KeyRange): KeyRange => ({
  start: (prefix + start) as Key,
  end: end === EMPTY_KEY ? prefixEnd(prefix) : ((prefix + end) as Key),
});

/** The end of the prefix is never longer than the prefix, so it becomes the empty key. */
export const withoutPrefix = (prefix: Key, { start, end }: KeyRange): KeyRange => ({
  start: start.slice(prefix.length) as Key,
  end: end.slice(prefix.length) as Key,
});

export class FileUploads {
  readonly ways: RestoreWays = { sent: 0, refused: 0, refusal: undefined };
  readonly #data: ClusterData;
  readonly #full: Stored;
  readonly #changes: readonly Stored[];
  readonly #prefix: Key;

  /** Undefined if the stores take no files of this backup. */
  static async open(
    data: ClusterData,
    chain: Chain,
    prefix: Key,
  ): Promise<FileUploads | undefined> {
    if (data.isRaw || data.run.sizes.uploadBytes === 0) return undefined;
    const { stores } = await callPd(data.cluster, data.backoff(), "GetAllStores", (header) =>
      GetAllStoresRequest.make({ header, excludeTombstoneStores: true }),
    );
    const areNew = stores.every(({ gitHash }) => allows(levelOfTag(gitHash), "file_restores"));
    return areNew ? new FileUploads(data, chain, prefix) : undefined;
  }

  private constructor(data: ClusterData, chain: Chain, prefix: Key) {
    this.#data = data;
    this.#full = chain.at(-1)!;
    this.#changes = chain.slice(0, -1);
    this.#prefix = prefix;
  }

  /** Cuts `range` at file borders into uploads, and ranges that later backups change. */
  async *sections(range: KeyRange): AsyncGenerator<Section, void, undefined> {
    const { uploadBytes } = this.#data.run.sizes;
    let [start, bytes, isWhole] = [range.start, 0, true];
    const upTo = (end: Key): Section => ({
      start,
      end,
      hasWholeFiles: isWhole && bytes >= LEAST_FRACTION * uploadBytes,
    });
    for (const file of filesIn(this.#full, range)) {
      const fits = dataSizeOf(file) <= MAX_UPLOADED_FILE_BYTES;
      const isUnchanged = fits && !(await this.#isChanged(within(file, range)));
      if (file.start > start && (isUnchanged !== isWhole || bytes >= uploadBytes)) {
        yield upTo(file.start);
        [start, bytes] = [file.start, 0];
      }
      isWhole = isUnchanged;
      if (file.puts > 0) bytes += dataSizeOf(file);
    }
    yield upTo(range.end);
  }

  async #isChanged(range: KeyRange): Promise<boolean> {
    for (const backup of this.#changes) {
      if (filesIn(backup, range).every(({ puts, deletes }) => puts + deletes === 0)) continue;
      const first = await nextChunk(readBackup(backup, range, this.#data.run.digest));
      if (first !== undefined) return true;
    }
    return false;
  }

  /**
   * Sends one upload for each region. Returns the ranges of the target that are not known to be
   * written. An upload is lost if its region splits or changes its leader.
   */
  async upload(
    section: KeyRange,
    commitTs: Timestamp,
    onWritten: (rows: kvrpcpb.RestoredRows) => void,
  ): Promise<readonly KeyRange[]> {
    const data = this.#data;
    const whole = withPrefix(this.#prefix, section);
    const failed: KeyRange[] = [];
    for (let start: Key | undefined = whole.start, attempts = 1; start !== undefined; attempts++) {
      const located: Located = await data.cluster.locate(data.backoff(), start);
      const range: KeyRange = within({ start, end: whole.end }, located);
      const written = await this.#uploadTo(located, range, commitTs);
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
    commitVersion: Timestamp,
  ): Promise<kvrpcpb.RestoredRows | string> {
    const data = this.#data;
    const { cluster, run } = data;
    const own = withoutPrefix(this.#prefix, target);
    const files = filesIn(this.#full, own).filter(({ puts }) => puts > 0);
    const range = kvrpcpb.KeyRange.make({ startKey: target.start, endKey: target.end });
    const digit = (): string => Math.floor(16 * cluster.ports.random.next()).toString(16);
    const uuid = Array.from({ length: 16 }, digit).join("");
    let restored = kvrpcpb.RestoredRows.make();
    try {
      for (const [offset, info] of files.entries()) {
        const upload = { uuid, offset, last: offset + 1 === files.length };
        const { bytes: content } = await openFile(this.#full, info, run.digest);
        const file = { content, startLength: own.start.length, dataBytes: dataSizeOf(info) };
        const sent = await cluster.sendTo(data.backoff(), located, REPEATABLE, (context) => ({
          method: "KvImport",
          request: kvrpcpb.ImportRequest.make({ context, commitVersion, upload, range, file }),
        }));
        if (sent.type === "moved") return "the region has changed";
        const { error, restored: rows } = sent.response;
        if (error !== "" || (upload.last && rows === undefined)) return error;
        restored = rows ?? restored;
      }
    } catch (error) {
      if (error instanceof MessageTooLarge) return error.message;
      throw error;
    }
    this.ways.sent += files.length;
    return restored;
  }
}
