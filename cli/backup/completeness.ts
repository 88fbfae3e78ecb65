/** The exit status of `rutile backup` for a backup that lacks data (`backup/node/lacks.ts`). */
import type { Stored } from "../../backup/core/chain.ts";
import type { Scope } from "../../backup/core/manifest.ts";
import type { Lack } from "../../backup/node/cluster-file.ts";
import { describeLacks, flagsWithout, lacksAmong } from "../../backup/node/lacks.ts";
import { CommandError, EXIT } from "../common/failure.ts";

export interface AcceptingFlags {
  readonly raw?: true;
  readonly transactional?: true;
  readonly keyspace?: string;
  readonly allowIncomplete?: true;
  readonly verifyOnly?: true;
}

export const modeOf = ({ raw, transactional }: AcceptingFlags): Scope["mode"] | undefined =>
  raw ? "raw" : transactional && "transactional";

/** Whether the backup has the whole key range, and all keyspaces if there are any. */
export const isOfWholeCluster = ({ start, end, keyspace, spans }: Stored): boolean =>
  start === "" && end === "" && (keyspace === undefined || spans?.includes("keyspace") === true);

/** Etcd keys count only if a restore includes them by default. */
export function unaccepted(
  backup: Stored,
  lacks: readonly Lack[],
  flags: AcceptingFlags,
  reaches?: bigint,
): Lack[] {
  const { keyspace, allowIncomplete } = flags;
  const hasEtcdKeys = isOfWholeCluster(backup) && keyspace === undefined;
  return allowIncomplete
    ? []
    : lacksAmong(lacks, { mode: modeOf(flags), keyspace, hasEtcdKeys, reaches });
}

export function failIfLacking(backup: Stored, lacks: readonly Lack[], flags: AcceptingFlags): void {
  if (lacks.length === 0) return;
  const canNarrow =
    flags.verifyOnly !== true && lacks.every(({ kind }) => kind !== "etcd" && kind !== "restore");
  const first = lacks.some(({ kind }) => kind === "restore")
    ? "Finish or abandon that restore (see ctl health), and take a new backup"
    : "Take a new full backup";
  const accepting = canNarrow ? flagsWithout(backup, lacks).join(" ") : "--allow-incomplete";
  throw new CommandError(
    EXIT.negative,
    `${describeLacks(backup, lacks)}. The rest is saved. ${first}, or accept this with ${accepting}`,
  );
}
