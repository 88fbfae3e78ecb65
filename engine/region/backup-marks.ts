/**
 * A backup that has read all its data leaves a random mark in the descriptor of each region
 * (docs/design/033-backups.md). An older copy of the data lacks that mark. So a region that has it
 * continues the history from which the backup was taken, and may list the changes since then.
 */
import { timestampOfVersion } from "../mvcc/keys.ts";
import { decodeWrite, isChange } from "../mvcc/record/write.ts";
import { BackupMark, Region } from "../protocol/gen/metapb.ts";
import type { KvOperation } from "../storage/types.ts";
import type { BackupMarkEntry } from "./command.ts";
import { type Replica, withReplica } from "./replica.ts";

export const MAX_MARKS = 32;

export const hasMark = ({ backupMarks }: Region, id: bigint, ts: bigint): boolean =>
  backupMarks.some((mark) => mark.id === id && mark.ts === ts);

/** A full list loses its oldest mark, but not that of the base, which later backups may share. */
export function applyBackupMark(replica: Replica, { id, ts, baseId }: BackupMarkEntry): Replica {
  const marks = replica.region.backupMarks.filter((mark) => mark.id !== id);
  if (marks.length >= MAX_MARKS) marks.splice(marks[0]!.id === baseId ? 1 : 0, 1);
  marks.push(BackupMark.make({ id, ts }));
  marks.sort((a, b) => Number(a.ts - b.ts));
  return withMarks(replica, marks);
}

/**
 * Removes the marks whose snapshots `operations` change. That happens when the oracle has gone
 * back, as it may after the placement driver was rebuilt.
 */
export function dropOutdatedMarks(replica: Replica, operations: readonly KvOperation[]): Replica {
  let marks = replica.region.backupMarks;
  for (let i = 0; i < operations.length && marks.length > 0; i++) {
    const operation = operations[i]!;
    if (operation.cf !== "write" || operation.type !== "put") continue;
    const commitTs = timestampOfVersion(operation.key) ?? 0n;
    if (commitTs > marks.at(-1)!.ts) continue;
    const decoded = decodeWrite(operation.value);
    if (!decoded.ok || isChange(decoded.write)) marks = marks.filter(({ ts }) => ts < commitTs);
  }
  return marks === replica.region.backupMarks ? replica : withMarks(replica, marks);
}

/** The marks of a merged region. */
export const commonMarks = (target: Region, source: Region): readonly BackupMark[] =>
  target.backupMarks.filter(({ id, ts }) => hasMark(source, id, ts));

const withMarks = (replica: Replica, backupMarks: readonly BackupMark[]): Replica =>
  withReplica(replica, { region: Region.make({ ...replica.region, backupMarks }) });
