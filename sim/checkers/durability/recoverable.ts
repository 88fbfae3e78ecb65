/** Each disk by itself: whenever the power fails, recovery finds all that its records refer to. */
import type { Wire } from "../../../engine/base/wire.ts";
import { catalogFile } from "../../../engine/placement/snapshot-file.ts";
import { INITIAL_INDEX } from "../../../engine/region/split.ts";
import type { FileName } from "../../../engine/storage/disk.ts";
import { tableFile, tableNumber } from "../../../engine/storage/table/file.ts";
import { groupName } from "./acknowledged.ts";
import { SyncedFiles, pendingSnapshot, storedIndex } from "./synced-files.ts";

/** Returns the predicate of a sentence about the server, or undefined if nothing is wrong. */
export function recoveryProblem(files: SyncedFiles, wire: Wire): string | undefined {
  const { manifest, logs, batch, machine, wrongDeletion } = files;
  if (wrongDeletion !== undefined) return wrongDeletion;
  if (manifest.batch > batch)
    return `has a manifest that needs batch ${manifest.batch} of the log, which is synced up to ${batch}`;
  // The log of a region that a split has created begins before its first flush.
  const first = machine.kind === "store" ? INITIAL_INDEX : 0;
  for (const [group, { base }] of logs) {
    const stored = storedIndex(files, group);
    if (base > Math.max(stored, first))
      return `has given up the log of ${groupName(group)} up to entry ${base}, but its synced data ends at ${stored}`;
  }
  const needed = [...[...manifest.tables].map(tableFile), ...otherFiles(files, wire)];
  const lost = needed.find(
    (file) => !machine.disk.isDurable(file) && !machine.disk.corrupted.has(file),
  );
  return lost && `has synced records that need ${lost}, which is missing or not synced`;
}

export const isNeeded = (files: SyncedFiles, file: FileName, wire: Wire): boolean =>
  files.manifest.tables.has(tableNumber(file) ?? 0) || otherFiles(files, wire).includes(file);

/** Staged tables, the tables of snapshots in the log, and PD's catalog. */
function otherFiles(files: SyncedFiles, wire: Wire): readonly FileName[] {
  if (files.machine.kind === "placement") return catalogFiles(files, wire);
  const tables = files.manifest.staged.flatMap((staged) => staged.tables);
  for (const [group, { snapshot }] of files.logs)
    if (snapshot !== undefined) tables.push(...(pendingSnapshot(files, group)?.tables ?? []));
  return tables.map(({ number }) => tableFile(number));
}

/** The first byte of a msgpack pair. A large catalog is stored as `[file number, size]`. */
const PAIR = 0x92;

function catalogFiles(files: SyncedFiles, wire: Wire): readonly FileName[] {
  const stored = pendingSnapshot(files, 0)?.chunks[0] ?? files.manifest.applyStates.get(0)?.meta;
  const reference = stored?.[0] === PAIR ? wire.decode(stored) : undefined;
  return reference?.ok === true ? [catalogFile((reference.value as number[])[0]!)] : [];
}
