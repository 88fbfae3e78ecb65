/** Takes a backup, for `rutile backup` and for the call of `rutile/embedded`. */
import { randomBytes } from "node:crypto";
import { takeBackup } from "../../engine/client/backup/backup.ts";
import type { Chain, Stored } from "../../engine/client/backup/chain.ts";
import { keysLeftOut } from "../../engine/client/backup/left-out.ts";
import { MANIFEST } from "../../engine/client/backup/manifest.ts";
import type { BackupRequest } from "../../engine/client/backup/plan.ts";
import type { Run } from "../../engine/client/backup/ports.ts";
import { type ClusterFile, writeClusterFile } from "./cluster-file.ts";
import type { BackupDirectory } from "./directory.ts";
import { outdatedFiles } from "./warnings.ts";

export interface SaveRequest extends Omit<BackupRequest, "onPlanned"> {
  readonly directory: BackupDirectory;
  /** Reads what the placement driver holds. */
  readonly stateOf: (plan: Stored) => Promise<ClusterFile>;
  readonly warn: (text: string) => void;
}

/** Returns a random value for `BackupRequest.mark`. */
export const newMark = (): bigint => randomBytes(8).readBigUInt64BE() | 1n;

export function saveBackup(run: Run, request: SaveRequest): Promise<Chain> {
  const { directory, stateOf, warn } = request;
  return directory.whileLocked(async () => {
    const wasComplete = (await directory.list()).includes(MANIFEST);
    const onPlanned = async (plan: Stored): Promise<void> =>
      void (await saveClusterFile(run, plan, await stateOf(plan)));
    const onOutdated = (count: number): void => warn(outdatedFiles(count));
    const chain = await takeBackup(run, { ...request, onPlanned, onOutdated });
    if (wasComplete)
      warn(`${directory.path} already held a complete backup; nothing new was saved`);
    return chain;
  });
}

/** Returns what the backup leaves out. */
export async function saveClusterFile(
  run: Run,
  plan: Stored,
  state: ClusterFile,
): Promise<string[]> {
  const leftOut = [...(await keysLeftOut(run, plan)), ...state.leftOut];
  await writeClusterFile(plan, { ...state, leftOut });
  return leftOut;
}
