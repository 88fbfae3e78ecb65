/**
 * Writes the data files of `rutile backup` to the storage that BR may use. It runs beside the
 * store, on the reply of the scan that has made a file. A file that is not written stays in it.
 */
import { equalBytes, hex, keyFromBytes } from "../../../engine/base/bytes.ts";
import { DATA_FILE } from "../data-file.ts";
import { PLAN } from "../manifest.ts";
import { Ending } from "../../../client/core/calls/signals.ts";
import {
  type BackupLocation,
  DataFile,
  type DataFileRequest,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import { FAILED_PRECONDITION, INVALID_ARGUMENT } from "../../../engine/protocol/status.ts";
import { type Content, lengthOf } from "../../../engine/storage/backup-file/format.ts";
import { fileHeader } from "../../../engine/storage/backup-file/writer.ts";
import { BrError, type BrPorts, type ExternalStorage } from "./ports.ts";

/** Half of a call's time, so that the file can still pass through the command. */
export const WRITE_WITHIN_MS = 10_000;
const MAX_PLAN_BYTES = 1 << 20;
/** A small file counts as this much. */
export const LEAST_COUNTED_BYTES: number = 1 << 20;

export interface DataFilePorts {
  /** Encrypts and decrypts if the location has a secret. Throws unless the location is allowed. */
  readonly open: (
    location: BackupLocation,
  ) => Pick<ExternalStorage, "read"> & { write(name: string, content: Content): Promise<void> };
  readonly sha256: (content: Content) => Promise<Uint8Array>;
  readonly clock: Pick<BrPorts["clock"], "sleep">;
}

export class DataFileSaver {
  readonly #ports: DataFilePorts;
  readonly #maxBytes: number;
  #writingBytes = 0;

  /** A write that hangs holds its file beyond the end of its call. `maxBytes` bounds them all. */
  constructor(ports: DataFilePorts, maxBytes: number = Infinity) {
    this.#maxBytes = maxBytes;
    this.#ports = ports;
  }

  async save(request: DataFileRequest, file: DataFile): Promise<DataFile> {
    const { location } = request;
    if (location === undefined || file.hasUnknownChanges) return file;
    const unwritten = (problem: string): DataFile => DataFile.make({ ...file, problem });
    if (this.#writingBytes >= this.#maxBytes) return unwritten("too many files are being written");
    const bytes = Math.max(lengthOf(file.buffers), LEAST_COUNTED_BYTES);
    const ended = new Ending();
    const late = this.#ports.clock
      .sleep(WRITE_WITHIN_MS, ended)
      .then(() => unwritten(`the storage has not answered in ${WRITE_WITHIN_MS / 1000} s`));
    this.#writingBytes += bytes;
    const writing = this.#write(request, location, file).finally(
      () => (this.#writingBytes -= bytes),
    );
    try {
      return await Promise.race([writing, late]);
    } catch (error) {
      if (!(error instanceof BrError)) throw error;
      return unwritten(error.message);
    } finally {
      ended.abort();
    }
  }

  async #write(
    { backupId, first, name }: DataFileRequest,
    location: BackupLocation,
    file: DataFile,
  ): Promise<DataFile> {
    const { open, sha256 } = this.#ports;
    if (!DATA_FILE.test(name)) throw new BrError(INVALID_ARGUMENT, "the file's name is not valid");
    const storage = open(location);
    const plan = await storage.read(PLAN, MAX_PLAN_BYTES);
    if (plan === undefined || !equalBytes(await sha256(plan), location.planDigest)) {
      const text = `the directory is not shared: the store does not find this backup's ${PLAN}`;
      throw new BrError(FAILED_PRECONDITION, text);
    }
    const range = { start: keyFromBytes(first), end: keyFromBytes(file.limit) };
    const body = [fileHeader(backupId, range), ...file.buffers];
    const digest = await sha256(body);
    await storage.write(name, [...body, digest]);
    const fileBytes = lengthOf(body) + digest.length;
    return DataFile.make({ ...file, buffers: [], sha256: hex(digest), fileBytes });
  }
}
