/** Runs the actions of `rutile backup` and `rutile restore` against clusters in this process. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  backup,
  type BackupFlags,
  restore,
  type RestoreFlags,
} from "../../../cli/backup/commands.ts";
import { connectRaw, connectTxn } from "../../../client/index.ts";
import { afterRun } from "../../harness.ts";
import { type SmallPlan, startSmallCluster } from "../server/small-cluster.ts";

export async function start(plan: SmallPlan = {}, keyspace?: string): Promise<string> {
  const cluster = await startSmallCluster(plan);
  afterRun(() => cluster.stop());
  const { client, close } = connectTxn(cluster.pd, keyspace === undefined ? {} : { keyspace });
  await (await client.snapshot()).get("ready").finally(close);
  return cluster.pd;
}

/** Runs a command, and returns what it prints. */
export async function outputOf(command: () => Promise<void>): Promise<string> {
  const { log, error } = console;
  const lines: string[] = [];
  console.log = console.error = (line: string): void => void lines.push(line);
  await command().finally(() => Object.assign(console, { log, error }));
  return lines.join("\n");
}

const FLAGS = { concurrency: 2, quiet: true, timeout: 60_000, encoding: "escaped" } as const;

export interface Commands {
  /** The backups lie in it, under their names. */
  readonly root: string;
  readonly backUp: (pd: string, name: string, flags?: Partial<BackupFlags>) => Promise<string>;
  readonly restoreInto: (
    pd: string,
    name: string,
    flags?: Partial<RestoreFlags>,
  ) => Promise<string>;
}

export function commandsInScratch(): Commands {
  const root = mkdtempSync(join(tmpdir(), "rutile-backup-commands-"));
  afterRun(() => rmSync(root, { recursive: true }));
  return {
    root,
    backUp: (pd, name, flags) =>
      outputOf(() => backup(join(root, name), { ...FLAGS, pd, gcTtl: 600, ...flags })),
    restoreInto: (pd, name, flags) =>
      outputOf(() => restore(join(root, name), { ...FLAGS, pd, ...flags })),
  };
}

export async function write(
  pd: string,
  kind: "raw" | "txn",
  key: string,
  { columnFamily, ...options }: { keyspace?: string; columnFamily?: "write" } = {},
): Promise<void> {
  const value = "long enough for the column family default ".repeat(10);
  if (kind === "raw") {
    const { client, close } = connectRaw(pd, options);
    await client.put(key, value, { columnFamily }).finally(close);
  } else {
    const { client, close } = connectTxn(pd, options);
    await client.transaction((t) => t.put(key, value)).finally(close);
  }
}
