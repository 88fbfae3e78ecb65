/**
 * Reads the data files of `rutile restore` from the storage that BR may use. It runs beside the
 * store, before a `KvImport` that names a file reaches it. The file's digest shows that it is the
 * one that the caller means.
 */
import { hex } from "../../../engine/base/bytes.ts";
import { DATA_FILE } from "../data-file.ts";
import { descriptionOf, MAX_UPLOADED_FILE_BYTES } from "../file-uploads.ts";
import { Ending } from "../../../client/core/calls/signals.ts";
import {
  type ImportRequest,
  ImportResponse,
  RestoredRows,
  type StoredFile,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import { DIGEST_BYTES } from "../../../engine/storage/backup-file/format.ts";
import { DataFileCursor } from "../../../engine/storage/backup-file/reader.ts";
import { type DataFilePorts, LEAST_COUNTED_BYTES } from "./data-files.ts";
import { BrError } from "./ports.ts";

/** Half of a call's time, so that the file can still pass through the command. */
const READ_WITHIN_MS = 10_000;
/** A read allows this much beyond the file's stated size, for the header of an encrypted file. */
const SPARE_BYTES = 64;

/** What the store is asked instead, or the answer to the caller. */
export type Prepared = { readonly request: ImportRequest } | { readonly response: ImportResponse };

export class DataFileLoader {
  readonly #ports: DataFilePorts;
  readonly #maxBytes: number;
  #readingBytes = 0;

  /** A read that hangs holds its buffer beyond the end of its call. `maxBytes` bounds them all. */
  constructor(ports: DataFilePorts, maxBytes: number = Infinity) {
    this.#maxBytes = maxBytes;
    this.#ports = ports;
  }

  async prepare(request: ImportRequest, source: StoredFile): Promise<Prepared> {
    const content = await this.#load(source);
    if (typeof content === "string") return { response: ImportResponse.make({ unread: content }) };
    if (source.description === "")
      return { request: { ...request, file: { ...request.file!, content, source: undefined } } };
    const cursor = new DataFileCursor(content);
    const counts = cursor.inspect();
    const matches = counts && descriptionOf({ ...cursor.range, ...counts }) === source.description;
    const fields = matches
      ? { restored: RestoredRows.make() }
      : { unread: `${source.name} does not match the manifest` };
    return { response: ImportResponse.make(fields) };
  }

  /** A text says why it has failed. */
  async #load(source: StoredFile): Promise<Uint8Array | string> {
    if (source.fileBytes > MAX_UPLOADED_FILE_BYTES) return "the file is too large";
    const bytes = Math.max(source.fileBytes, LEAST_COUNTED_BYTES);
    if (this.#readingBytes >= this.#maxBytes) return "too many files are being read";
    const ended = new Ending();
    const late = this.#ports.clock
      .sleep(READ_WITHIN_MS, ended)
      .then(() => `the storage has not answered in ${READ_WITHIN_MS / 1000} s`);
    this.#readingBytes += bytes;
    const reading = this.#read(source).finally(() => (this.#readingBytes -= bytes));
    try {
      return await Promise.race([reading, late]);
    } catch (error) {
      if (!(error instanceof BrError)) throw error;
      return error.message;
    } finally {
      ended.abort();
    }
  }

  async #read({ location, name, fileBytes, sha256 }: StoredFile): Promise<Uint8Array | string> {
    if (location === undefined || !DATA_FILE.test(name)) return "the file's name is not valid";
    const bytes = await this.#ports.open(location).read(name, fileBytes + SPARE_BYTES);
    if (bytes === undefined) return `the directory is not shared: the store does not find ${name}`;
    const digest = await this.#ports.sha256(bytes.subarray(0, -DIGEST_BYTES));
    const isSame = hex(digest) === sha256 && hex(bytes.subarray(-DIGEST_BYTES)) === sha256;
    return isSame ? bytes : `the store finds another ${name}, or a damaged one`;
  }
}
