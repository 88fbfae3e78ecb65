/** A backup directory, local or in S3. Every file of a backup is read and written here. */
import { createHash } from "node:crypto";
import { existsSync, realpathSync } from "node:fs";
import { rmdir } from "node:fs/promises";
import { isAbsolute, posix, relative, resolve } from "node:path";
import { assert } from "../../engine/base/assert.ts";
import { BackupError, damaged, type Digest, type Directory, refuse } from "../core/ports.ts";
import { type Content, joined, buffersOf } from "../../engine/storage/backup-file/format.ts";
import { lockDirectory } from "../../runtime/files/lock.ts";
import { createDirectory, type FileCalls, LocalStorage } from "../../runtime/objects/local.ts";
import { type ObjectStorage, StorageError } from "../../runtime/objects/storage.ts";
import { problemOf } from "../../runtime/problem.ts";
import { BACKUP_HEADER_BYTES, type BackupKey, isEncryptedFile } from "./encryption.ts";
import { isFileBrowserEntry, withSlashes } from "../../runtime/system.ts";

export type OpenBucket = (bucket: string, prefix: string) => ObjectStorage;

export const S3_URL: RegExp = /^s3:\/\/([^/]*)(.*)$/s;
const TEMPORARY = /^(\d{6,}\.data|(plan|manifest|cluster)\.json)\.tmp$/;
const IGNORED = /^(lock\.[0-9a-z]+\.\d+\.\d+(\.\w+)?|lost\+found)$/;
/** The only file that a resumed backup writes again. */
const REPLACED = "cluster.json";

export const sha256: Digest = (content) =>
  buffersOf(content)
    .reduce((hash, buffer) => hash.update(buffer), createHash("sha256"))
    .digest();

export class BackupDirectory implements Directory {
  readonly path: string;
  /** Encrypts its files, and those of its bases and folders. */
  readonly key: BackupKey | undefined;
  readonly #storage: ObjectStorage;
  readonly #openBucket: OpenBucket | undefined;
  readonly #files: FileCalls | undefined;
  /** Undefined for a local directory. */
  readonly #bucket: string | undefined;

  constructor(location: string, openBucket?: OpenBucket, key?: BackupKey, files?: FileCalls) {
    this.#files = files;
    this.key = key;
    const [, bucket, prefix = ""] = S3_URL.exec(location) ?? [];
    if (bucket === undefined) this.#storage = new LocalStorage(location, files);
    else {
      assert(openBucket !== undefined, "a directory in S3 needs a way to open its bucket");
      this.#storage = openBucket(bucket, prefix);
    }
    this.#bucket = bucket;
    this.#openBucket = openBucket;
    this.path = this.#storage.location;
  }

  /**
   * Creates the directory and locks it for `work`. Removes a new one again if it stays empty. S3
   * has no lock: there, a second run fails when it would replace a file.
   */
  async whileLocked<T>(work: () => Promise<T>): Promise<T> {
    if (this.#bucket !== undefined) return work();
    const { path } = this;
    const isNew = await attempt(`create ${path}`, () => createDirectory(path, this.#files));
    const locked = await attempt(`lock ${path}`, () => lockDirectory(path));
    if (!locked.ok) refuse(locked.detail.replace("the data directory", "the directory"));
    try {
      for (const name of await this.list()) if (TEMPORARY.test(name)) await this.remove(name);
      return await work();
    } finally {
      locked.lock.release();
      if (isNew) await rmdir(path).catch(() => undefined);
    }
  }

  async list(): Promise<readonly string[]> {
    const names = await attempt("list", () => this.#storage.list());
    return names.filter((name) => !IGNORED.test(name) && !isFileBrowserEntry(name));
  }

  async read(name: string, maxBytes: number, into?: Uint8Array): Promise<Uint8Array | undefined> {
    const { key } = this;
    const limit = maxBytes + BACKUP_HEADER_BYTES;
    const stored = await attempt("read", () => this.#storage.read(name, limit + 1, 0, into));
    if (stored === undefined) return undefined;
    const path = `${this.path}/${name}`;
    if (key === undefined) {
      if (isEncryptedFile(stored))
        refuse(`${path} is encrypted: give its key with --encryption-key`);
      return stored.subarray(0, maxBytes);
    }
    if (!isEncryptedFile(stored)) refuse(`${path} is not encrypted, but --encryption-key is given`);
    // A part of a file cannot be authenticated. This asks only whether it exists.
    if (maxBytes === 0) return stored.subarray(0, 0);
    const bytes = stored.length > limit ? "damaged" : key.decrypt(name, stored);
    if (bytes === "wrong key") refuse(`${path} is encrypted with another key`);
    return bytes === "damaged" ? damaged(this, name, "fails its authentication") : bytes;
  }

  write(name: string, content: Content): Promise<void> {
    const options = { exclusive: name !== REPLACED };
    const stored = this.key?.encrypt(name, joined(content)) ?? content;
    return attempt("write", () => this.#storage.write(name, stored, options));
  }

  remove(name: string): Promise<void> {
    return attempt("remove", () => this.#storage.remove(name));
  }

  /** Not relative if the two lie in different storages. */
  pathTo({ path }: Directory): string {
    if (S3_URL.exec(path)?.[1] !== this.#bucket) return withoutLinks(path);
    if (this.#bucket === undefined)
      return withSlashes(relative(withoutLinks(this.path), withoutLinks(path)));
    return posix.relative(prefixOf(this.path), prefixOf(path));
  }

  resolve(path: string): BackupDirectory {
    const at = (location: string): BackupDirectory =>
      new BackupDirectory(location, this.#openBucket, this.key, this.#files);
    if (S3_URL.test(path) || isAbsolute(path)) return at(path);
    if (this.#bucket === undefined) return at(resolve(withoutLinks(this.path), path));
    return at(`s3://${this.#bucket}${posix.join(prefixOf(this.path), path)}`);
  }

  folder(name: string): BackupDirectory {
    return this.resolve(name);
  }
}

const prefixOf = (url: string): string => S3_URL.exec(url)![2] || "/";

/** A link such as `latest` will point elsewhere later. */
const withoutLinks = (path: string): string => (existsSync(path) ? realpathSync(path) : path);

/** A `StorageError` names its action itself. */
async function attempt<T>(action: string, work: () => Promise<T> | T): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (error instanceof StorageError) throw new BackupError("io", error.message);
    throw new BackupError("io", `cannot ${action}: ${problemOf(error)}`);
  }
}
