/** What `rutile backup` prints about a complete backup. */
import type { Chain } from "../../backup/core/chain.ts";
import { describeScope } from "../../backup/core/coverage.ts";
import type { CheckedLog } from "../../backup/core/point-in-time.ts";
import type { Ways } from "../../backup/core/store-files.ts";
import { type ClusterFile, countsOf, NO_PLACEMENT } from "../../backup/node/cluster-file.ts";
import { lacksOfParts, recordedLacks } from "../../backup/node/lacks.ts";
import { timeOf } from "../../backup/node/times.ts";
import { backupWarnings, leftOutOf, notInBackup } from "../../backup/node/warnings.ts";
import { printable, printableJson } from "../../runtime/printable.ts";
import { type BoundFlags, subspaceHint } from "../common/keys.ts";
import { type AcceptingFlags, failIfLacking, unaccepted } from "./completeness.ts";
import { describeLog, summaryOfLog } from "./log.ts";
import { describePermissions } from "./permissions.ts";
import { describeCounts } from "./placement.ts";
import { formatSize, plural, warn } from "../common/progress.ts";
import { describeWays } from "./store-files.ts";

interface SummaryFlags extends BoundFlags, AcceptingFlags {
  readonly verify?: true;
  readonly json?: true;
}

/** `chains` are those of the backup's own files and of its parts. It fails if they lack data. */
export function printBackup(
  chains: readonly [Chain, ...Chain[]],
  file: ClusterFile | undefined,
  log: CheckedLog | undefined,
  ways: Ways | undefined,
  flags: SummaryFlags,
): void {
  const [[backup, ...bases], ...parts] = chains;
  const { directory, mode, keyspace, timestamp } = backup;
  const behindLog = log === undefined ? [] : parts.map(([part]) => part);
  const known = [...recordedLacks(backup, file), ...lacksOfParts(backup, behindLog)];
  const lacks = unaccepted(backup, known, flags, log?.to ?? timestamp);
  const counts = countsOf(file ?? NO_PLACEMENT);
  const [users, roles] = [
    file?.permissions?.users.length ?? 0,
    file?.permissions?.roles.length ?? 0,
  ];
  const summary = {
    directory: directory.path,
    mode,
    keyspace,
    timestamp,
    time: timeOf(timestamp),
    bases: bases.map((base) => base.directory.path),
    ...totalsOf(chains),
    ...(parts.length > 0 && {
      parts: parts.map((part) => {
        const [own] = part;
        return { mode: own.mode, keyspace: own.keyspace, cf: own.cf, ...totalsOf([part]) };
      }),
    }),
    verified: flags.verify === true || flags.verifyOnly === true,
    ...counts,
    ...(file?.permissions && { users, roles }),
    leftOut: leftOutOf(file),
    ...(lacks.length > 0 && { lacks: lacks.map(({ text }) => text) }),
    log: log && summaryOfLog(log),
  };
  const isFull = bases.length === 0;
  backupWarnings(chains, subspaceHint(flags), log?.to).forEach(warn);
  if (!flags.json) for (const what of summary.leftOut) warn(notInBackup(what));
  const lines = [
    `${isFull ? "full" : "incremental"} backup in ${directory.path}${summary.verified ? ", verified" : ""}`,
    ...chains.map(describeFiles),
    ...(ways === undefined ? [] : describeWays(ways, !isFull && mode !== "raw")).map(
      (line) => `  ${line}`,
    ),
    ...(describeCounts(counts) === "" ? [] : [`  ${describeCounts(counts)}`]),
    ...(users + roles === 0 ? [] : [`  ${describePermissions(users, roles)}`]),
    `  timestamp ${timestamp} (${summary.time})`,
    ...(log === undefined ? [] : describeLog(log)).map((line) => `  ${line}`),
    ...summary.bases.map((path) => `  needs ${path}`),
    "  without the cluster's settings, schedulers and store labels",
  ];
  console.log(flags.json ? printableJson(summary) : lines.map(printable).join("\n"));
  failIfLacking(backup, lacks, flags);
}

function totalsOf(chains: readonly Chain[]) {
  const files = chains.flatMap(([backup]) => backup.files);
  const sum = (field: "puts" | "deletes" | "bytes"): number =>
    files.reduce((total, file) => total + file[field], 0);
  return { keys: sum("puts"), deletes: sum("deletes"), files: files.length, bytes: sum("bytes") };
}

function describeFiles(chain: Chain): string {
  const { keys, deletes, files, bytes } = totalsOf([chain]);
  const what = describeScope(chain[0]).replace(/^\w+ keys/, plural(keys, `${chain[0].mode} key`));
  const deleted = chain.length === 1 ? "" : ` and ${plural(deletes, "delete")}`;
  return `  ${what}${deleted}, ${formatSize(bytes)} in ${plural(files, "file")}`;
}
