/** The actions of `rutile backup` and `rutile restore`: from flags to requests, and the summary. */
import { type Key, keyFromBytes, prefixEnd } from "../../engine/base/bytes.ts";
import { isEmptyRange, type KeyRange, within } from "../../engine/base/range.ts";
import { physicalOf, type Timestamp } from "../../engine/base/timestamp.ts";
import { takeBackup } from "../../engine/client/backup/backup.ts";
import { type Chain, checkFiles, openChain } from "../../engine/client/backup/chain.ts";
import type { BackupRequest } from "../../engine/client/backup/plan.ts";
import { restoreBackup } from "../../engine/client/backup/restore.ts";
import { type EncodingFlags, parseBytes } from "../cli/bytes.ts";
import { type ConnectionFlags, connectionOf } from "../cli/connection.ts";
import { CommandError, EXIT } from "../cli/failure.ts";
import { reachCluster } from "../cli/pd-http.ts";
import { printable, printableJson } from "../cli/printable.ts";
import { FileDirectory } from "./directory.ts";
import { type HostOptions, withRun } from "./host.ts";
import { formatSize, plural } from "./progress.ts";

interface CommonFlags extends ConnectionFlags, EncodingFlags {
  readonly keyspace?: string;
  readonly prefix?: string;
  readonly start?: string;
  readonly end?: string;
  readonly base?: readonly string[];
  readonly resume?: true;
  readonly verify?: true;
  readonly concurrency: number;
  readonly json?: true;
  readonly quiet?: true;
}

export interface BackupFlags extends CommonFlags {
  readonly raw?: true;
  readonly cf?: string;
  readonly timestamp?: Timestamp;
  /** Seconds. */
  readonly gcTtl: number;
  readonly verifyOnly?: true;
}

export interface RestoreFlags extends CommonFlags {
  readonly addPrefix?: string;
}

/** A resumed restore does not need the barrier of an earlier run. */
const RESTORE_GC_TTL_SECONDS = 300;

export async function backup(path: string, flags: BackupFlags): Promise<void> {
  const directory = directoryAt(path);
  const options = hostOptions(flags, flags.gcTtl);
  const request: BackupRequest = {
    directory,
    mode: flags.raw && "raw",
    keyspace: flags.keyspace,
    cf: flags.cf,
    range: rangeOf(flags),
    timestamp: flags.timestamp,
    bases: flags.base?.map(directoryAt) ?? [],
    resume: flags.resume === true,
    verify: flags.verify === true,
  };
  const chain = flags.verifyOnly
    ? await withRun(connectionOf(flags), options, async (run) => {
        const found = await openChain(directory, request.bases, run.digest);
        await checkFiles(run, found, found[0]);
        return found;
      })
    : await withRun(await reachCluster(connectionOf(flags)), options, (run) =>
        directory.whileLocked(() => takeBackup(run, request)),
      );
  printBackup(chain, flags);
}

export async function restore(path: string, flags: RestoreFlags): Promise<void> {
  const directory = directoryAt(path);
  const bases = flags.base?.map(directoryAt) ?? [];
  const request = {
    range: rangeOf(flags),
    addPrefix: keyOf(flags.addPrefix, flags, "--add-prefix"),
    keyspace: flags.keyspace,
    resume: flags.resume === true,
    verify: flags.verify === true,
  };
  const connection = await reachCluster(connectionOf(flags));
  const result = await withRun(
    connection,
    hostOptions(flags, RESTORE_GC_TTL_SECONDS),
    async (run) =>
      restoreBackup(run, { ...request, chain: await openChain(directory, bases, run.digest) }),
  );
  const parts = [`restored ${plural(result.keys, "key")} (${formatSize(result.bytes)})`];
  if (result.expired > 0) parts.push(`${plural(result.expired, "key")} had expired`);
  if (result.present > 0) parts.push(`${plural(result.present, "key")} already present`);
  if (request.verify) parts.push("verified");
  console.log(
    flags.json ? printableJson({ ...result, verified: request.verify }) : parts.join("; "),
  );
}

function printBackup(chain: Chain, flags: BackupFlags): void {
  const [{ directory, mode, keyspace, timestamp, files }, ...bases] = chain;
  const sum = (field: "puts" | "deletes" | "bytes"): number =>
    files.reduce((total, file) => total + file[field], 0);
  const summary = {
    directory: directory.path,
    mode,
    keyspace,
    timestamp,
    time: new Date(physicalOf(timestamp)).toISOString(),
    bases: bases.map((base) => base.directory.path),
    keys: sum("puts"),
    deletes: sum("deletes"),
    files: files.length,
    bytes: sum("bytes"),
    verified: flags.verify === true || flags.verifyOnly === true,
  };
  const isFull = bases.length === 0;
  if (isFull && mode !== "raw" && summary.keys === 0) {
    console.error("warning: the backup holds no keys; raw data needs --raw");
  }
  if (flags.json) return console.log(printableJson(summary));
  const deletes = isFull ? "" : ` and ${plural(summary.deletes, "delete")}`;
  const lines = [
    `${isFull ? "full" : "incremental"} backup in ${directory.path}${summary.verified ? ", verified" : ""}`,
    `  ${plural(summary.keys, `${mode} key`)}${deletes}, ${formatSize(summary.bytes)} in ${plural(files.length, "file")}`,
    `  timestamp ${timestamp} (${summary.time})`,
    ...(keyspace === undefined ? [] : [`  keyspace ${keyspace}`]),
    ...summary.bases.map((path) => `  needs ${path}`),
  ];
  console.log(lines.map(printable).join("\n"));
}

const hostOptions = ({ concurrency, quiet }: CommonFlags, gcTtlSeconds: number): HostOptions => ({
  concurrency,
  gcTtlSeconds,
  quiet: quiet === true,
});

function directoryAt(path: string): FileDirectory {
  if (path === "" || /^\w+:\/\//.test(path)) {
    throw new CommandError(EXIT.usage, `"${path}" is not the path of a directory`);
  }
  return new FileDirectory(path);
}

function rangeOf(flags: CommonFlags): KeyRange | undefined {
  if ((flags.prefix ?? flags.start ?? flags.end) === undefined) return undefined;
  const prefix = keyOf(flags.prefix, flags, "--prefix");
  const range = within(
    { start: keyOf(flags.start, flags, "--start"), end: keyOf(flags.end, flags, "--end") },
    { start: prefix, end: prefixEnd(prefix) },
  );
  if (isEmptyRange(range)) throw new CommandError(EXIT.usage, "the key range is empty");
  return range;
}

const keyOf = (text: string | undefined, { encoding }: EncodingFlags, flag: string): Key =>
  keyFromBytes(parseBytes(text ?? "", encoding, flag));
