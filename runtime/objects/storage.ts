/** Where backups are kept: whole files under names, in a local directory or an S3 bucket. */
import type { Content } from "../../engine/storage/backup-file/format.ts";
import { problemOf } from "../problem.ts";

/** Every failure is a `StorageError`. A name may have folders, as in `1/a.sst`. */
export interface ObjectStorage {
  /** An absolute path or `s3://bucket/prefix`. It holds no credentials. */
  readonly location: string;
  /** The files and folders directly below `folder`; none if it is absent. */
  list(folder?: string): Promise<string[]>;
  /**
   * At most `maxBytes`, by default from the start; undefined if the file is absent. May use `into`.
   */
  read(
    name: string,
    maxBytes: number,
    offset?: number,
    into?: Uint8Array,
  ): Promise<Uint8Array | undefined>;
  /** Undefined if the file is absent. */
  size(name: string): Promise<number | undefined>;
  /** Atomic and durable. */
  write(name: string, content: Content, options?: WriteOptions): Promise<void>;
  /** An absent file is no error. */
  remove(name: string): Promise<void>;
}

export interface S3Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string | undefined;
  /** True if their source may have others once they have expired. */
  readonly isRenewable?: boolean;
}

export interface WriteOptions {
  /** Fail if the file exists with other bytes. Locally, this check is not atomic. */
  readonly exclusive?: boolean;
}

export class StorageError extends Error {
  constructor(message: string) {
    super(message);
    this.name = "StorageError";
  }
}

export const WRITTEN_BY_ANOTHER = "another process has written it";

/** False if the name could lead outside its storage, or to another file than it says. */
export const isPlainName = (name: string): boolean =>
  !/[\p{Cc}\p{Cs}]/u.test(name) && name.split("/").every((segment) => !/^\.{0,2}$/.test(segment));

/** Checks `name`, and says in a failure of `work` what was attempted. */
export async function attempt<T>(
  verb: "list" | "read" | "write" | "remove",
  { location }: ObjectStorage,
  name: string,
  work: () => Promise<T>,
): Promise<T> {
  const isRoot = verb === "list" && name === "";
  try {
    if (!isRoot && !isPlainName(name)) throw new StorageError("the name is not valid");
    return await work();
  } catch (error) {
    const problem = error instanceof StorageError ? error.message : problemOf(error);
    throw new StorageError(`cannot ${verb} ${location}${isRoot ? "" : `/${name}`}: ${problem}`);
  }
}

export async function holds(
  storage: ObjectStorage,
  name: string,
  bytes: Uint8Array,
): Promise<boolean> {
  const found = await storage.read(name, bytes.length + 1);
  return found !== undefined && Buffer.compare(found, bytes) === 0;
}
