/** Object storage in a directory. A file is written as `NAME.tmp`, synced and renamed. */
import { constants, existsSync } from "node:fs";
import { access, mkdir, open, readdir, rename, rm, stat } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { EMPTY_BYTES } from "../../engine/base/bytes.ts";
import {
  type Content,
  joined,
  lengthOf,
  partsOf,
} from "../../engine/storage/backup-file/format.ts";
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
  /** The folder of the last write. The path to it is durable. */
  #durableFolder: string | undefined;

  constructor(path: string) {
    this.location = resolve(path);
  }

  list(folder: string = ""): Promise<string[]> {
    const path = join(this.location, folder);
    return attempt("list", this, folder, async () => (await unlessAbsent(readdir(path))) ?? []);
  }

  read(
    name: string,
    maxBytes: number,
    offset: number = 0,
    into?: Uint8Array,
  ): Promise<Uint8Array | undefined> {
    const path = join(this.location, name);
    return attempt("read", this, name, () => unlessAbsent(readPart(path, maxBytes, offset, into)));
  }

  size(name: string): Promise<number | undefined> {
    const path = join(this.location, name);
    return attempt("read", this, name, async () => (await unlessAbsent(stat(path)))?.size);
  }

  write(name: string, content: Content, { exclusive }: WriteOptions = {}): Promise<void> {
    const path = join(this.location, name);
    const temporary = `${path}.tmp`;
    return attempt("write", this, name, async () => {
      if (exclusive === true && existsSync(path) && !(await holds(this, name, joined(content)))) {
        throw new StorageError(WRITTEN_BY_ANOTHER);
      }
      const folder = dirname(path);
      if (folder !== this.#durableFolder || !existsSync(folder)) await createDirectory(folder);
      this.#durableFolder = folder;
      // A killed process may have left one.
      await rm(temporary, { force: true });
      const file = await open(temporary, "wx");
      try {
        let { bytesWritten: at } = await file.writev([...partsOf(content)]);
        // After a short write, the next one tells the cause.
        const bytes = at < lengthOf(content) ? joined(content) : EMPTY_BYTES;
        while (at < bytes.length) at += (await file.write(bytes, at)).bytesWritten;
        await file.sync();
        await rename(temporary, path);
      } catch (error) {
        await rm(temporary, { force: true });
        throw error;
      } finally {
        await file.close();
      }
      await syncDirectory(folder);
    });
  }

  remove(name: string): Promise<void> {
    return attempt("remove", this, name, () => rm(join(this.location, name), { force: true }));
  }
}

/**
 * Durably, with its parents. Returns false if it existed. Even then the parents on its file system
 * are synced: whoever created it may not have done that yet, or may have been killed.
 */
export async function createDirectory(path: string): Promise<boolean> {
  const first = await mkdir(path, { recursive: true });
  const { dev } = await stat(path);
  for (let at = path; at !== dirname(at); at = dirname(at)) {
    const parent = dirname(at);
    if ((await stat(parent)).dev !== dev || !(await mayChange(parent))) break;
    await syncDirectory(parent);
  }
  return first !== undefined;
}

const mayChange = (path: string): Promise<boolean> =>
  access(path, constants.R_OK | constants.W_OK).then(
    () => true,
    () => false,
  );

const unlessAbsent = <T>(work: Promise<T>): Promise<T | undefined> =>
  work.catch((error: unknown) => {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  });

async function readPart(
  path: string,
  maxBytes: number,
  offset: number,
  into: Uint8Array | undefined,
): Promise<Uint8Array> {
  // Without O_NONBLOCK, opening a FIFO would wait for a writer.
  const file = await open(path, constants.O_RDONLY | constants.O_NONBLOCK);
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

export async function syncDirectory(path: string): Promise<void> {
  const directory = await open(path, "r");
  await directory.sync().finally(() => directory.close());
}
