/** Object storage in a directory. A file is written as `NAME.tmp`, synced and renamed. */
import { constants, existsSync } from "node:fs";
import { mkdir, open, readdir, rename, rm } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import {
  attempt,
  holds,
  type ObjectStorage,
  StorageError,
  type WriteOptions,
  WRITTEN_BY_ANOTHER,
} from "./storage.ts";

export class LocalStorage implements ObjectStorage {
  readonly location: string;

  constructor(path: string) {
    this.location = resolve(path);
  }

  list(folder: string = ""): Promise<string[]> {
    const path = join(this.location, folder);
    return attempt("list", this, folder, async () => (await unlessAbsent(readdir(path))) ?? []);
  }

  read(name: string, maxBytes: number): Promise<Uint8Array | undefined> {
    const path = join(this.location, name);
    return attempt("read", this, name, () => unlessAbsent(readStart(path, maxBytes)));
  }

  write(name: string, bytes: Uint8Array, { exclusive }: WriteOptions = {}): Promise<void> {
    const path = join(this.location, name);
    const temporary = `${path}.tmp`;
    return attempt("write", this, name, async () => {
      if (exclusive === true && existsSync(path) && !(await holds(this, name, bytes))) {
        throw new StorageError(WRITTEN_BY_ANOTHER);
      }
      await createDirectory(dirname(path));
      // A killed process may have left one.
      await rm(temporary, { force: true });
      const file = await open(temporary, "wx");
      try {
        for (let at = 0; at < bytes.length;) at += (await file.write(bytes, at)).bytesWritten;
        await file.sync();
        await rename(temporary, path);
      } catch (error) {
        await rm(temporary, { force: true });
        throw error;
      } finally {
        await file.close();
      }
      await syncDirectory(dirname(path));
    });
  }

  remove(name: string): Promise<void> {
    return attempt("remove", this, name, () => rm(join(this.location, name), { force: true }));
  }
}

/** Durably, with its parents. Returns false if it existed. */
export async function createDirectory(path: string): Promise<boolean> {
  const first = await mkdir(path, { recursive: true });
  if (first === undefined) return false;
  for (let at = path; at.startsWith(first); at = dirname(at)) await syncDirectory(dirname(at));
  return true;
}

const unlessAbsent = <T>(work: Promise<T>): Promise<T | undefined> =>
  work.catch((error: unknown) => {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  });

async function readStart(path: string, maxBytes: number): Promise<Uint8Array> {
  // Without O_NONBLOCK, opening a FIFO would wait for a writer.
  const file = await open(path, constants.O_RDONLY | constants.O_NONBLOCK);
  try {
    const bytes = new Uint8Array(Math.min((await file.stat()).size, maxBytes));
    for (let at = 0; at < bytes.length;) {
      const { bytesRead } = await file.read(bytes, at, bytes.length - at, at);
      if (bytesRead === 0) return bytes.subarray(0, at);
      at += bytesRead;
    }
    return bytes;
  } finally {
    await file.close();
  }
}

async function syncDirectory(path: string): Promise<void> {
  const directory = await open(path, "r");
  await directory.sync().finally(() => directory.close());
}
