/**
 * The disk of a node that must not change its directory. A node cannot start without writing: it
 * elects itself, cuts a torn tail and resolves locks. All that goes to memory, over the real files.
 */
import { fileNumber } from "../engine/storage/files.ts";
import type { DiskReader } from "../engine/storage/disk.ts";
import { NO_ENCRYPTION, openKeys } from "../engine/storage/encryption/keys.ts";
import { EncryptionLayer } from "../engine/storage/encryption/layer.ts";
import { NODE_CIPHER } from "../runtime/encryption/cipher.ts";
import { probeLocks } from "../runtime/files/lock.ts";
import { MemoryDisk } from "../runtime/files/memory-disk.ts";
import { apiVersionProblem, ttlProblem } from "../runtime/files/raw-ttl.ts";
import { openUnused, type UnusedDirectory } from "../runtime/files/unused-directory.ts";
import { problemOf } from "../runtime/problem.ts";

/** A string says why the directory cannot be read. Nothing is left open then. */
export async function openReadOnlyDisk(path: string): Promise<ReadOnlyDisk | string> {
  const directory = openUnused(path, await probeLocks(path));
  if (typeof directory === "string") return directory;
  let opened: ReadOnlyDisk | string;
  try {
    const files = filesOf(directory);
    opened = typeof files === "string" ? files : new ReadOnlyDisk(directory, files);
  } catch (error) {
    opened = `${path}: ${problemOf(error)}`;
  }
  if (typeof opened === "string") directory.close();
  return opened;
}

/** Refuses what a writable open refuses. */
function filesOf({ reader, pinned }: UnusedDirectory): DiskReader | string {
  const keys = openKeys(reader, NO_ENCRYPTION, NODE_CIPHER, Date.now());
  if (!keys.ok) return `${pinned.path}: ${keys.detail} (see security.encryption.master-key)`;
  // Only beside a log do these two leave their marker files alone.
  const hasLog = reader.list().some((file) => fileNumber("log", file) !== undefined);
  const problem = hasLog && (apiVersionProblem(pinned, false) ?? ttlProblem(pinned, false));
  if (typeof problem === "string") return problem;
  return keys.ring === undefined ? reader : new EncryptionLayer(reader, keys.ring, NODE_CIPHER);
}

export class ReadOnlyDisk extends MemoryDisk {
  readonly #real: UnusedDirectory;

  constructor(real: UnusedDirectory, files: DiskReader) {
    // A node must not take a file that the owner has replaced for a corrupt one.
    const checked = <T>(result: T): T => {
      const change = real.change();
      if (change !== undefined) throw new Error(change);
      return result;
    };
    super(real.pinned.path, {
      isEncrypted: files.isEncrypted === true,
      list: () => files.list(),
      size: (file) => checked(files.size(file)),
      read: (...given) => checked(files.read(...given)),
      readInto: (...given) => checked(files.readInto(...given)),
    });
    this.#real = real;
  }

  /** See `UnusedDirectory`. */
  change(): string | undefined {
    return this.#real.change();
  }

  override close(): Promise<void> {
    this.#real.close();
    return super.close();
  }
}
