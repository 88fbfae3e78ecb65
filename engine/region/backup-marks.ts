/**
 * A backup that has read all its data leaves a random mark in the descriptor of each region
 * (docs/design/backups.md#backups). An older copy of the data lacks that mark. So a region that has
 * it continues the history from which the backup was taken, and may list the changes since then.
 * The log of a backup has a mark in its first region, which it advances before each segment.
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

/** The mark of a log advances only in the history that has its earlier one. */
export const takesMark = ({ backupMarks }: Region, { baseId, logFrom }: BackupMarkEntry): boolean =>
  logFrom === undefined ||
  baseId === 0n ||
  backupMarks.some(({ id, ts }) => id === baseId && ts >= logFrom);

export function applyBackupMark(
  replica: Replica,
  { id, ts, baseId, logFrom }: BackupMarkEntry,
): Replica {
  const mark = BackupMark.make({ id, ts, isLog: logFrom !== undefined });
  return withMarks(replica, added(replica.region.backupMarks, mark, baseId));
}

/**
 * Snapshots and logs each have `MAX_MARKS`. A full list loses its oldest mark, but not that of the
 * base, which later backups may share. A delayed call does not move a mark back.
 */
function added(
  before: readonly BackupMark[],
  mark: BackupMark,
  baseId: bigint,
): readonly BackupMark[] {
  if (before.some(({ id, ts }) => id === mark.id && ts >= mark.ts)) return before;
  const others = before.filter(({ id }) => id !== mark.id);
  const alike = others.filter(({ isLog }) => isLog === mark.isLog);
  const dropped = alike.length < MAX_MARKS ? undefined : alike.find(({ id }) => id !== baseId);
  return [...others.filter((one) => one !== dropped), mark].sort((a, b) => Number(a.ts - b.ts));
}

/**
 * Removes the marks whose snapshots `operations` change. That happens when the oracle has gone
 * back, as it may after the placement driver was rebuilt. The marks of logs stay, because the
 * change feed reports such a change as a gap.
 */
export function dropOutdatedMarks(replica: Replica, operations: readonly KvOperation[]): Replica {
  let marks = replica.region.backupMarks;
  for (let i = 0; i < operations.length && marks.length > 0; i++) {
    const operation = operations[i]!;
    if (operation.cf !== "write" || operation.type !== "put") continue;
    const commitTs = timestampOfVersion(operation.key) ?? 0n;
    if (commitTs > marks.at(-1)!.ts) continue;
    const decoded = decodeWrite(operation.value);
    if (!decoded.ok || isChange(decoded.write))
      marks = marks.filter(({ ts, isLog }) => isLog || ts < commitTs);
  }
  return marks.length === replica.region.backupMarks.length ? replica : withMarks(replica, marks);
}

/** A merged region has the marks of snapshots that both regions had, and those of all logs. */
export function mergedMarks(target: Region, source: Region): readonly BackupMark[] {
  let marks: readonly BackupMark[] = target.backupMarks.filter(
    ({ id, ts, isLog }) => isLog || hasMark(source, id, ts),
  );
  for (const mark of source.backupMarks) if (mark.isLog) marks = added(marks, mark, 0n);
  return marks;
}

const withMarks = (replica: Replica, backupMarks: readonly BackupMark[]): Replica =>
  withReplica(replica, { region: Region.make({ ...replica.region, backupMarks }) });
