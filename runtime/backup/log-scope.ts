/**
 * A log holds the transactional keys of one keyspace, and goes on when other data appears. Its
 * backup must then no longer pass for a complete one, so the cluster file names that data.
 */
import { openBackup } from "../../engine/client/backup/chain.ts";
import { describeScope, otherScopes } from "../../engine/client/backup/coverage.ts";
import { clusterInfo } from "../../engine/client/backup/pd-calls.ts";
import { isCancellation } from "../../engine/client/backup/phase.ts";
import type { Directory, Run } from "../../engine/client/backup/ports.ts";
import { problemOf } from "../problem.ts";
import { readClusterFile, writeClusterFile } from "./cluster-file.ts";
import { notInBackup } from "./warnings.ts";

/** A search asks every region, so the pause after it grows with its duration. */
const PAUSE_FACTOR = 500;
const MAX_PAUSE_MS = 3_600_000;

export interface ScopeWatch {
  /** Starts a search in the background, if one is due. The snapshot must be complete. */
  readonly poll: () => void;
  /** Resolves when no search is running. */
  readonly settled: () => Promise<void>;
}

export function watchScopes(
  run: Run,
  directory: Directory,
  warn: (text: string) => void,
): ScopeWatch {
  let [dueAtMs, running] = [0, Promise.resolve()];
  const search = async (): Promise<void> => {
    const startedAtMs = performance.now();
    dueAtMs = Infinity;
    try {
      for (const what of await recordNewScopes(run, directory)) warn(notInBackup(what));
    } catch (error) {
      if (!isCancellation(error) && !run.stop.aborted)
        warn(`cannot search for data that the log lacks: ${problemOf(error)}`);
    }
    const nowMs = performance.now();
    dueAtMs = nowMs + Math.min(PAUSE_FACTOR * (nowMs - startedAtMs), MAX_PAUSE_MS);
  };
  return {
    poll() {
      if (performance.now() >= dueAtMs) running = search();
    },
    settled: () => running,
  };
}

/** Returns the descriptions that it has added to the cluster file. */
async function recordNewScopes(run: Run, directory: Directory): Promise<readonly string[]> {
  const backup = await openBackup(directory, run.digest);
  const { spans = [], parts = [] } = backup;
  const file = spans.length === 0 ? undefined : await readClusterFile(backup);
  if (file === undefined) return [];
  const info = await clusterInfo(run, run.connect("transactional", undefined));
  const isNamed = (what: string): boolean =>
    file.leftOut.some((known) => `${known},`.startsWith(`${what},`));
  const added = (await otherScopes(run, { scope: backup, spans, info }))
    .filter(({ folder }) => !parts.some((part) => part.folder === folder))
    .filter(({ example: _, ...scope }) => !isNamed(describeScope(scope)))
    .map((other) => `${describeScope(other)}, which the log cannot hold: back them up separately`);
  if (added.length > 0)
    await writeClusterFile(backup, { ...file, leftOut: [...file.leftOut, ...added] });
  return added;
}
