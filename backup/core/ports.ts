/** What backup and restore need from their host: the runtime or the simulator. */
import type { BackupLocation } from "../../engine/protocol/gen/kvrpcpb.ts";
import type { Content, Digest } from "../../engine/storage/backup-file/format.ts";
import { Backoff } from "../../client/core/calls/backoff.ts";
import type { Cluster, KeySpace } from "../../client/core/routing/cluster.ts";
import type { Ending } from "../../client/core/calls/signals.ts";

export { type Digest, DIGEST_BYTES } from "../../engine/storage/backup-file/format.ts";

/** Failures are `BackupError`s. The host keeps other writers out. */
export interface Directory {
  /** The path that messages show. */
  readonly path: string;
  list(): Promise<readonly string[]>;
  /**
   * At most the first `maxBytes`; undefined if the file does not exist. May be a view of `into`.
   */
  read(name: string, maxBytes: number, into?: Uint8Array): Promise<Uint8Array | undefined>;
  /** Atomic and durable. */
  write(name: string, content: Content): Promise<void>;
  remove(name: string): Promise<void>;
  /** A relative path that `resolve` turns back into `other`. */
  pathTo(other: Directory): string;
  resolve(path: string): Directory;
  /** A folder inside it, which its first file creates. */
  folder(name: string): Directory;
}

export interface Totals {
  keys: number;
  /** The total size of the keys and values. */
  bytes: number;
}

/** Updated in place while its phase runs. */
export interface Progress extends Totals {
  readonly phase:
    | "following"
    | "reading the log"
    | "checking files"
    | "checking target"
    | "backing up"
    | "restoring"
    | "verifying";
  /** Files or key ranges. */
  readonly total: number;
  done: number;
}

/** One run of a command. */
export interface Run {
  readonly connect: (mode: KeySpace, keyspace: string | undefined) => Cluster;
  readonly digest: Digest;
  /** Aborted by the host to interrupt the run, and by the first worker that fails. */
  readonly stop: Ending;
  /** For each request, with its retries. */
  readonly timeoutMs: number;
  readonly concurrency: number;
  /** How long the GC barrier outlives the run. */
  readonly gcTtlSeconds: number;
  readonly sizes: Sizes;
  /** Where the stores find a directory that is restored, or why they are not asked to read it. */
  readonly locate?: (directory: Directory) => BackupLocation | string;
  readonly onPhase: (progress: Readonly<Progress>) => void;
}

/** What calls to the cluster need of a run. */
export type Calling = Pick<Run, "connect" | "stop" | "timeoutMs">;

export interface Sizes {
  readonly fileBytes: number;
  readonly pageKeys: number;
  readonly batchBytes: number;
  /** Restore sends this much as one upload, which the stores ingest as tables; 0 for never. */
  readonly uploadBytes: number;
  /** Restore splits the target into regions of this size. */
  readonly regionBytes: number;
  /** Memory for the changes that a log has received and cannot store yet. */
  readonly feedBytes: number;
}

export const DEFAULT_SIZES: Sizes = {
  // Below 4 MiB, so that gRPC keeps the buffer of one file for the next.
  fileBytes: 4_000_000,
  pageKeys: 2048,
  batchBytes: 256 << 10,
  uploadBytes: 24 << 20,
  regionBytes: 64 << 20,
  feedBytes: 256 << 20,
};

export class BackupError extends Error {
  /** `expired`: GC has passed the timestamp. `different`: a verification failed. */
  readonly reason: "damaged" | "different" | "expired" | "io" | "refused";

  constructor(reason: BackupError["reason"], message: string) {
    super(message);
    this.name = "BackupError";
    this.reason = reason;
  }
}

export function refuse(message: string): never {
  throw new BackupError("refused", message);
}

export function damaged(directory: Directory, name: string, problem: string): never {
  throw new BackupError("damaged", `the backup is damaged: ${directory.path}/${name} ${problem}`);
}

export const backoffOf = (run: Calling, { ports }: Cluster): Backoff =>
  new Backoff(ports, run.timeoutMs, run.stop);
