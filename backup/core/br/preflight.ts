/**
 * Verifies all files of a backup before the store ingests the first of them. BR restores region by
 * region and has no call for this, so each store takes the list of files from BR's `backupmeta`.
 */
import { type Key, keyFromBytes } from "../../../engine/base/bytes.ts";
import type { Signal } from "../../../client/core/ports.ts";
import {
  BackupMeta,
  type File,
  MetaFile,
  StorageBackend,
} from "../../../engine/protocol/gen/brpb.ts";
import { DATA_LOSS, FAILED_PRECONDITION, CANCELLED } from "../../../engine/protocol/status.ts";
import { cipherOf, IV_BYTES } from "./cipher.ts";
import type { Download, Downloads } from "./downloads.ts";
import { Slots } from "./limiters.ts";
import { BrError, type BrPorts, checkSignal } from "./ports.ts";

export const META_NAME = "backupmeta";
/** Limits the total size of `backupmeta` and the lists that it names. */
const MAX_META_BYTES = 64 << 20;
const MAX_BACKUPS = 16;
/** After the last ingestion from a backup. A later restore verifies it again. */
const KEEP_MS = 60_000;
const ADVICE = "; to restore the rest of the backup, set import.verify-backup-size = 0";

interface Progress {
  /** The last is verified next. Undefined until `backupmeta` has been read. */
  unverified: File[] | undefined;
  untilMs: number;
}

export class Preflight {
  readonly #ports: BrPorts;
  readonly #downloads: Downloads;
  readonly #maxBytes: number;
  readonly #slot = new Slots(1);
  /** By storage, least recently used first. */
  readonly #backups = new Map<Key, Progress>();

  constructor(ports: BrPorts, downloads: Downloads, maxBytes: number) {
    this.#ports = ports;
    this.#downloads = downloads;
    this.#maxBytes = maxBytes;
  }

  /** Verifies the backup that `download` is from. A call after a failure continues at that file. */
  async verify(download: Download, signal: Signal): Promise<void> {
    if (this.#maxBytes === 0) return;
    const progress = this.#progressOf(download);
    if (progress.unverified?.length === 0) return;
    await this.#slot.run(signal, async () => {
      const files = (progress.unverified ??= await this.#filesOf(download, signal));
      for (; files.length > 0; files.pop()) {
        const { name, size: length, cipherIv } = files.at(-1)!;
        const file = { ...download, name, sst: { ...download.sst, length, cipherIv } };
        await this.#downloads.verify(file, signal).catch(withAdvice);
        progress.untilMs = this.#ports.clock.nowMs() + KEEP_MS;
        checkSignal(signal);
      }
    });
  }

  #progressOf({ storageBackend }: Download): Progress {
    const key = keyFromBytes(StorageBackend.encode(storageBackend!));
    const nowMs = this.#ports.clock.nowMs();
    const known = this.#backups.get(key);
    const progress =
      known !== undefined && known.untilMs > nowMs ? known : { unverified: undefined, untilMs: 0 };
    progress.untilMs = nowMs + KEEP_MS;
    this.#backups.delete(key);
    for (const [other, { untilMs }] of this.#backups) {
      if (untilMs <= nowMs || this.#backups.size >= MAX_BACKUPS) this.#backups.delete(other);
    }
    this.#backups.set(key, progress);
    return progress;
  }

  /** None if the store has no `backupmeta`, or if the backup is too large to verify. */
  async #filesOf({ storageBackend, cipherInfo }: Download, signal: Signal): Promise<File[]> {
    const storage = this.#ports.storage(storageBackend, signal);
    const cipher = cipherOf(cipherInfo);
    const decrypted = async (iv: Uint8Array, bytes: Uint8Array): Promise<Uint8Array> =>
      cipher === undefined || iv.length !== IV_BYTES
        ? bytes
        : this.#ports.crypto.aesCtr(cipher, iv, bytes);
    const stored = await storage.read(META_NAME, MAX_META_BYTES + 1);
    if (stored === undefined || stored.length > MAX_META_BYTES) return [];
    const at = cipher === undefined ? 0 : IV_BYTES;
    const meta = BackupMeta.decode(await decrypted(stored.subarray(0, at), stored.subarray(at)));
    if (!meta.ok) throw unreadable(META_NAME);
    const { fileIndex = MetaFile.make() } = meta.value;
    const lists = [meta.value.files, fileIndex.dataFiles];
    let roomBytes = MAX_META_BYTES - stored.length;
    for (const { name, cipherIv } of fileIndex.metaFiles) {
      const bytes = await storage.read(name, roomBytes + 1);
      if (bytes === undefined || (roomBytes -= bytes.length) < 0) return [];
      const list = MetaFile.decode(await decrypted(cipherIv, bytes));
      if (!list.ok) throw unreadable(name);
      lists.push(list.value.dataFiles);
    }
    const files = lists.flat();
    return files.reduce((sum, { size }) => sum + size, 0) <= this.#maxBytes ? files : [];
  }
}

const unreadable = (name: string): BrError =>
  new BrError(
    DATA_LOSS,
    `${name} is damaged: it cannot be decoded (or the encryption key is wrong)`,
  );

/** The advice does not help if the storage itself fails. */
function withAdvice(error: unknown): never {
  const isOfFile =
    error instanceof BrError && ![FAILED_PRECONDITION, CANCELLED].includes(error.code);
  throw isOfFile ? new BrError(error.code, error.message + ADVICE) : error;
}
