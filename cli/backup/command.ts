/** The flags of `rutile backup` and `rutile restore`. Nodes do not load the actions. */
import { type Command, Option } from "commander";
import type { BackupFlags, RestoreFlags } from "./commands.ts";
import { repairOption } from "../collections/option.ts";
import { encodingOption } from "../common/bytes.ts";
import { addConnectionFlags } from "../common/connection.ts";
import { runCommand } from "../common/failure.ts";
import { parseTimestamp, parseTimestampOrLatest } from "../common/time.ts";
import { as } from "../common/flags.ts";
import { refuse, whole } from "../common/numbers.ts";
import { type Address, parseAddress } from "../../runtime/network/address.ts";

const TIMEOUT_SECONDS = 120;
const MAX_GC_TTL_SECONDS = 7 * 24 * 3600;
const MAX_FLUSH_INTERVAL_MS = 3_600_000;

export function addBackup(program: Command): void {
  const cf = new Option("--cf <name>", "with --raw: only this column family");
  const gcTtl = new Option("--gc-ttl <duration>", "how long an interrupted backup holds back GC");
  const verifyOnly = new Option("--verify-only", "check the files of a backup, without a cluster");
  const follow = new Option("--follow", "after the snapshot, store all changes until stopped");
  const selecting = [
    "raw",
    "transactional",
    "cf",
    "timestamp",
    "resume",
    "keyspace",
    "prefix",
    "start",
    "end",
  ];
  const command = program
    .command("backup")
    .description("copy all data of a running cluster into a directory or S3")
    .argument("<directory>", "new or empty; a path or s3://BUCKET/PREFIX")
    .addOption(cf.choices(["default", "lock", "write"]))
    .option("--keyspace <name>", "only this keyspace (API V2)")
    .option("--skip-disabled", "leave out disabled keyspaces, which cannot be read")
    .option("--allow-incomplete", "accept a log or an older chain that lacks some data")
    .option("--base <directory>", "store only the changes since this backup", append)
    .option(
      "--timestamp <time>",
      "of the snapshot: RFC 3339 or a timestamp (default: now)",
      parseTimestamp,
    )
    .option("--resume", "continue an interrupted backup")
    .addOption(follow.conflicts(["raw", "cf", "verifyOnly"]))
    .option(
      "--flush-interval <duration>",
      "how often --follow stores the changes (default: 10s)",
      flushIntervalOf,
    )
    .option("--status-addr <host:port>", "where --follow serves /metrics", statusAddressOf)
    .addOption(gcTtl.argParser(gcTtlOf).default(3600, "1h"))
    .option("--verify", "read the files back and compare them with the snapshot")
    .addOption(verifyOnly.conflicts(selecting));
  addCommonFlags(command).action((directory: string, flags: BackupFlags) =>
    runCommand(async () => (await import("./commands.ts")).backup(directory, flags)),
  );
}

export function addRestore(program: Command): void {
  const command = program
    .command("restore")
    .description("load a backup into a running cluster or an embedded database")
    .argument("<directory>", "a full or incremental backup; a path or s3://BUCKET/PREFIX")
    .option(
      "--at <time>",
      "a time in the backup's log: RFC 3339, a timestamp, snapshot or latest (default: latest)",
      (text) => (text === "snapshot" ? text : parseTimestampOrLatest(text)),
    )
    .addOption(
      new Option(
        "--data-dir <directory>",
        "a new embedded database, instead of a cluster",
      ).conflicts([
        "keyspace",
        "fromKeyspace",
        "raw",
        "placement",
        "permissions",
        "resume",
        "allKeyspaces",
        "replaceRaw",
        "abandon",
      ]),
    )
    .option("--allow-early-expiry", "accept that values expire early if the backup's time is ahead")
    .option("--allow-incomplete", "accept a backup that lacks data which no flag has left out")
    .option("--allow-inexact", "accept a time at which an import or range deletion left a gap")
    .option("--allow-unprotected", "accept a target that does not enforce the backup's permissions")
    .option(
      "--keyspace <name>",
      "the keyspace to restore into; selects it in a backup of all keyspaces",
    )
    .option("--from-keyspace <name>", "only this keyspace of the backup")
    .option(
      "--replace",
      "make a range that is not empty equal to the backup; deletes its other keys",
    )
    .addOption(
      new Option("--all-keyspaces", "with --replace: in every keyspace of the backup").conflicts([
        "keyspace",
        "fromKeyspace",
      ]),
    )
    .addOption(
      new Option("--replace-raw", "with --replace: raw keys too, which cannot be undone").conflicts(
        "transactional",
      ),
    )
    .addOption(repairOption())
    .option("--add-prefix <key>", "put this before every restored key")
    .option("--base <directory>", "where a base of the backup has moved; repeatable", append)
    .option("--placement", "restore resource groups, rules, region labels and etcd keys, or fail")
    .option("--no-placement", "restore only the keys")
    .option("--permissions", "also add the backup's users and roles, or fail")
    .option("--resume", "continue an interrupted restore")
    .addOption(
      new Option(
        "--abandon",
        "write nothing, and end health's report of an interrupted restore",
      ).conflicts(["resume", "replace", "verify"]),
    )
    .option("--verify", "afterwards, compare the cluster with the backup");
  command.hook("preAction", () => {
    if (command.opts()["dataDir"] !== undefined && command.getOptionValueSource("pd") === "cli")
      command.error("error: --data-dir would ignore --pd: give one target");
  });
  addCommonFlags(command).action((directory: string, flags: RestoreFlags) =>
    runCommand(async () => (await import("./commands.ts")).restore(directory, flags)),
  );
}

function addCommonFlags(command: Command): Command {
  command
    .option("--raw", "only raw keys")
    .addOption(new Option("--transactional", "only transactional keys").conflicts("raw"))
    .option("--prefix <key>", "only keys that begin with it")
    .option("--start <key>", "only keys from it on")
    .option("--end <key>", "only keys before it")
    .addOption(encodingOption())
    .option("--encryption-key <file>", "the key of an encrypted backup: 64 hexadecimal digits")
    .option("--s3-endpoint <url>", "the S3 server (default: $AWS_ENDPOINT_URL)")
    .option("--s3-region <name>", "its region (default: $AWS_REGION, or us-east-1)")
    .option("--s3-virtual-host", "put the bucket into the host name instead of the path")
    .option("--s3-instance-role", "without other credentials, ask the EC2 instance's metadata")
    .option("--concurrency <n>", "key ranges in progress at once", whole(1, 1024), 4)
    .option("--json", "print the result as JSON")
    .option("--quiet", "print no progress");
  return addConnectionFlags(command, TIMEOUT_SECONDS);
}

const append = (value: string, earlier: readonly string[] = []): string[] => [...earlier, value];

const statusAddressOf = (text: string): Address =>
  parseAddress(text) ?? refuse("a host and a port, such as 127.0.0.1:20190");

function flushIntervalOf(text: string): number {
  const ms = Number(as("duration")(text));
  return ms >= 1000 && ms <= MAX_FLUSH_INTERVAL_MS ? ms : refuse("from 1s to 1h");
}

function gcTtlOf(text: string): number {
  const seconds = Math.floor(Number(as("duration")(text)) / 1000);
  return seconds >= 2 && seconds <= MAX_GC_TTL_SECONDS ? seconds : refuse("from 2s to 168h");
}
