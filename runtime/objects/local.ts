/** Object storage in a directory. A file is written as `NAME.tmp`, synced and renamed. */
import { constants, promises } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { EMPTY_BYTES } from "../../engine/base/bytes.ts";
import {
  type Content,
  joined,
  lengthOf,
  buffersOf,
} from "../../engine/storage/backup-file/format.ts";
import {
  attempt,
  holds,
  type ObjectStorage,
  StorageError,
  type WriteOptions,
  WRITTEN_BY_ANOTHER,
} from "./storage.ts";
import { SYNCS_DIRECTORIES } from "../system.ts";
import { accessOf, directoryModeIn, fileModeIn, heirIn } from "../file-modes.ts";
import type { DirectoryAccess, DirectoryStats } from "../file-modes.ts";

/** The calls of `node:fs/promises` that are used here. `file-threads.ts` has them too. */
export interface FileCalls {
  access(path: string, mode: number): Promise<void>;
  lchown(path: string, uid: number, gid: number): Promise<void>;
  mkdir(path: string, options: { recursive: true; mode: number }): Promise<string | undefined>;
  open(path: string, flags: string | number, mode?: number): Promise<OpenFile>;
  readdir(path: string): Promise<string[]>;
  rename(from: string, to: string): Promise<void>;
  stat(path: string): Promise<DirectoryStats & { readonly dev: number; readonly size: number }>;
  unlink(path: string): Promise<void>;
}

export interface OpenFile {
  stat(): Promise<{ readonly size: number }>;
  read(
    into: Uint8Array,
    at: number,
    length: number,
    position: number,
  ): Promise<{ readonly bytesRead: number }>;
  writev(buffers: Uint8Array[]): Promise<{ readonly bytesWritten: number }>;
  sync(): Promise<void>;
  close(): Promise<void>;
}

export class LocalStorage implements ObjectStorage {
  readonly location: string;
  readonly #files: FileCalls;
  /** The folder of the last write. The path to it is durable. */
  #durableFolder: string | undefined;

  constructor(path: string, files: FileCalls = promises) {
    this.#files = files;
    this.location = resolve(path);
  }

  list(folder: string = ""): Promise<string[]> {
    const path = join(this.location, folder);
    return attempt(
      "list",
      this,
      folder,
      async () => (await unlessAbsent(this.#files.readdir(path))) ?? [],
    );
  }

  read(
    name: string,
    maxBytes: number,
    offset: number = 0,
    into?: Uint8Array,
  ): Promise<Uint8Array | undefined> {
    const path = join(this.location, name);
    return attempt("read", this, name, () =>
      unlessAbsent(readRange(this.#files, path, maxBytes, offset, into)),
    );
  }

  size(name: string): Promise<number | undefined> {
    const path = join(this.location, name);
    return attempt(
      "read",
      this,
      name,
      async () => (await unlessAbsent(this.#files.stat(path)))?.size,
    );
  }

  write(name: string, content: Content, { exclusive }: WriteOptions = {}): Promise<void> {
    const path = join(this.location, name);
    const temporary = `${path}.tmp`;
    const files = this.#files;
    const exists = (one: string): Promise<boolean> => permits(files, one, constants.F_OK);
    return attempt("write", this, name, async () => {
      if (
        exclusive === true &&
        (await exists(path)) &&
        !(await holds(this, name, joined(content)))
      ) {
        throw new StorageError(WRITTEN_BY_ANOTHER);
      }
      const folder = dirname(path);
      if (folder !== this.#durableFolder || !(await exists(folder)))
        await createDirectory(folder, files);
      this.#durableFolder = folder;
      // A killed process may have left one.
      await unlessAbsent(files.unlink(temporary));
      const access = accessOf(folder, await files.stat(folder));
      const file = await files.open(temporary, "wx", fileModeIn(access));
      try {
        await giveToHeir(temporary, access, files);
        let { bytesWritten: at } = await file.writev([...buffersOf(content)]);
        // After a short write, the next one tells the cause.
        const bytes = at < lengthOf(content) ? joined(content) : EMPTY_BYTES;
        while (at < bytes.length) at += (await file.writev([bytes.subarray(at)])).bytesWritten;
        await file.sync();
        await files.rename(temporary, path);
      } catch (error) {
        await unlessAbsent(files.unlink(temporary));
        throw error;
      } finally {
        await file.close();
      }
      await syncDirectory(folder, files);
    });
  }

  remove(name: string): Promise<void> {
    return attempt("remove", this, name, () =>
      unlessAbsent(this.#files.unlink(join(this.location, name))),
    );
  }
}

/**
 * Durably, with its parents. Returns false if it existed. Even then the parents on its file system
 * are synced: whoever created it may not have done that yet, or may have been killed.
 */
export async function createDirectory(path: string, files: FileCalls = promises): Promise<boolean> {
  const first = await makeMissing(path, files);
  if (!SYNCS_DIRECTORIES) return first !== undefined;
  const { dev } = await files.stat(path);
  for (let at = path; at !== dirname(at); at = dirname(at)) {
    const parent = dirname(at);
    if ((await files.stat(parent)).dev !== dev) break;
    if (!(await permits(files, parent, constants.R_OK | constants.W_OK))) break;
    await syncDirectory(parent, files);
  }
  return first !== undefined;
}

/** Returns the first directory that it has made, if any. */
async function makeMissing(path: string, files: FileCalls): Promise<string | undefined> {
  const missing = [resolve(path)];
  for (let at = dirname(missing[0]!); ; at = dirname(at)) {
    if (at === dirname(at) || (await permits(files, at, constants.F_OK))) break;
    missing.unshift(at);
  }
  const parent = dirname(missing[0]!);
  const access = accessOf(parent, await files.stat(parent));
  const first = await files.mkdir(path, { recursive: true, mode: directoryModeIn(access) });
  if (first !== undefined) for (const made of missing) await giveToHeir(made, access, files);
  return first;
}

/**
 * Ignores a failure, which is normal for a user outside the group or a file system without owners.
 */
async function giveToHeir(path: string, parent: DirectoryAccess, files: FileCalls): Promise<void> {
  const heir = heirIn(parent);
  if (heir !== undefined) await files.lchown(path, ...heir).catch(() => undefined);
}

const permits = (files: FileCalls, path: string, mode: number): Promise<boolean> =>
  files.access(path, mode).then(
    () => true,
    () => false,
  );

const unlessAbsent = <T>(work: Promise<T>): Promise<T | undefined> =>
  work.catch((error: unknown) => {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  });

async function readRange(
  files: FileCalls,
  path: string,
  maxBytes: number,
  offset: number,
  into: Uint8Array | undefined,
): Promise<Uint8Array> {
  // Without O_NONBLOCK, opening a FIFO would wait for a writer.
  const file = await files.open(path, constants.O_RDONLY | constants.O_NONBLOCK);
  try {
    const size = Math.min(Math.max((await file.stat()).size - offset, 0), maxBytes);
    const bytes =
      into !== undefined && size <= into.length ? into.subarray(0, size) : new Uint8Array(size);
    for (let at = 0; at < bytes.length;) {
      const { bytesRead } = await file.read(bytes, at, bytes.length - at, offset + at);
      if (bytesRead === 0) return bytes.subarray(0, at);
      at += bytesRead;
    }
    return bytes;
  } finally {
    await file.close();
  }
}

export async function syncDirectory(path: string, files: FileCalls = promises): Promise<void> {
  if (!SYNCS_DIRECTORIES) return;
  const directory = await files.open(path, "r");
  await directory.sync().finally(() => directory.close());
}
