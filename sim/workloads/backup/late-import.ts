/** A backup into whose snapshot a key is imported, after the stores have made its first file. */
import { Key, keyToBytes, prefixEnd } from "../../../engine/base/bytes.ts";
import { takeBackup } from "../../../backup/core/backup.ts";
import type { Stored } from "../../../backup/core/chain.ts";
import { ClusterData } from "../../../backup/core/cluster-data.ts";
import { DATA_FILE } from "../../../backup/core/data-file.ts";
import { BackupError, type Directory, type Run } from "../../../backup/core/ports.ts";
import { RESTORED_PREFIX } from "../../checkers/backups.ts";
import { valuesIn } from "./directory.ts";

/**
 * Each call of the returned function continues the last one. It gives the problem if the backup has
 * succeeded without the imported key.
 */
export function backupBesideImport(
  own: Directory,
): (run: () => Run, mark: bigint) => Promise<string | undefined> {
  const start = Key(`${RESTORED_PREFIX}${own.path}/`);
  const range = { start, end: prefixEnd(start) };
  let isImported = false;
  const attempt = async (run: Run, mark: bigint): Promise<string | undefined> => {
    let plan: Stored | undefined;
    const write: Directory["write"] = async (name, content) => {
      if (DATA_FILE.test(name) && !isImported) isImported = await importKey(run, plan!);
      await own.write(name, content);
    };
    const onPlanned = async (planned: Stored): Promise<void> => void (plan = planned);
    const fields = { range, mark, onPlanned, bases: [], resume: true, verify: false };
    const chain = await takeBackup(run, { ...fields, directory: { ...own, write } });
    const isComplete = !isImported || (await valuesIn(chain, range)).has(start);
    return isComplete ? undefined : `backup ${own.path} lacks a key that was imported during it`;
  };
  return async (newRun, mark) => {
    for (;;) {
      try {
        return await attempt(newRun(), mark);
      } catch (error) {
        if (!(error instanceof BackupError) || error.reason !== "different") throw error;
      }
    }
  };
}

/** False if the store refuses, because GC has reached the snapshot's timestamp. */
async function importKey(run: Run, plan: Stored): Promise<boolean> {
  const entry = { key: plan.start, value: keyToBytes(plan.start), expiresAt: 0 };
  try {
    await new ClusterData(run, plan).ingest([entry], plan.timestamp);
    return true;
  } catch (error) {
    if (error instanceof BackupError && error.reason === "refused") return false;
    throw error;
  }
}
