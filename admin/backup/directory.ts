/** A backup directory in the file system. */
import { createHash } from "node:crypto";
import { constants, existsSync, realpathSync } from "node:fs";
import { mkdir, open, readdir, rename, rm, rmdir } from "node:fs/promises";
import { dirname, join, relative, resolve } from "node:path";
import {
  BackupError,
  type Digest,
  type Directory,
  refuse,
} from "../../engine/client/backup/ports.ts";
import { lockDirectory } from "../../runtime/files/lock.ts";
import { problemOf } from "../../runtime/problem.ts";

const TEMPORARY = /^(\d{6,}\.data|(plan|manifest|cluster)\.json)\.tmp$/;
const IGNORED = /^(lock\.[0-9a-z]+\.\d+\.\d+(\.\w+)?|lost\+found)$/;

export const sha256: Digest = (bytes) => createHash("sha256").update(bytes).digest();

export class FileDirectory implements Directory {
  readonly path: string;

  constructor(path: string) {
    this.path = resolve(path);
  }

  /** Creates the directory and locks it for `work`. Removes a new one again if it stays empty. */
  async whileLocked<T>(work: () => Promise<T>): Promise<T> {
    const { path } = this;
    const created = await attempt(`create ${path}`, async () => {
      const first = await mkdir(path, { recursive: true });
      if (first === undefined) return undefined;
      for (let at = path; at.startsWith(first); at = dirname(at)) {
        await syncDirectory(dirname(at));
      }
      return first;
    });
    const locked = await attempt(`lock ${path}`, () => lockDirectory(path));
    if (!locked.ok) refuse(locked.detail.replace("the data directory", "the directory"));
    try {
      for (const name of await readdir(path)) if (TEMPORARY.test(name)) await this.remove(name);
      return await work();
    } finally {
      locked.lock.release();
      if (created !== undefined) await rmdir(path).catch(() => undefined);
    }
  }

  async list(): Promise<readonly string[]> {
    const names = await attempt(`list ${this.path}`, () => readdir(this.path));
    return names.filter((name) => !IGNORED.test(name));
  }

  read(name: string, maxBytes: number): Promise<Uint8Array | undefined> {
    const path = join(this.path, name);
    return attempt(`read ${path}`, () =>
      readStart(path, maxBytes).catch((error: unknown) => {
        if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
        throw error;
      }),
    );
  }

  write(name: string, bytes: Uint8Array): Promise<void> {
    const path = join(this.path, name);
    const temporary = `${path}.tmp`;
    return attempt(`write ${path}`, async () => {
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
      await syncDirectory(this.path);
    });
  }

  remove(name: string): Promise<void> {
    const path = join(this.path, name);
    return attempt(`remove ${path}`, () => rm(path, { force: true }));
  }

  pathTo(other: Directory): string {
    return relative(withoutLinks(this.path), withoutLinks(other.path));
  }

  resolve(path: string): Directory {
    return new FileDirectory(resolve(withoutLinks(this.path), path));
  }
}

/** A link such as `latest` will point elsewhere later. */
const withoutLinks = (path: string): string => (existsSync(path) ? realpathSync(path) : path);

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

async function attempt<T>(action: string, work: () => Promise<T> | T): Promise<T> {
  try {
    return await work();
  } catch (error) {
    throw new BackupError("io", `cannot ${action}: ${problemOf(error)}`);
  }
}
