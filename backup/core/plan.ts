/** Decides what a backup run does: it starts a new backup, or continues the one it finds. */
import { EVERYWHERE, type KeyRange } from "../../engine/base/range.ts";
import type { Timestamp } from "../../engine/base/timestamp.ts";
import { basesOf, openBackup, type Stored } from "./chain.ts";
import { ClusterData } from "./cluster-data.ts";
import { DATA_FILE, DataFileReader, type FileInfo, MAX_FILE_BYTES } from "./data-file.ts";
import {
  type Backup,
  byStart,
  type Dimension,
  MANIFEST,
  type Part,
  PLAN,
  readManifest,
  type Scope,
} from "./manifest.ts";
import { checkKeyspace, clusterInfo } from "./pd-calls.ts";
import { runPhase } from "./phase.ts";
import { BackupError, type Directory, refuse, type Run } from "./ports.ts";
import type { StoreLocation, Ways } from "./store-files.ts";

/** What is left out is taken from the interrupted backup or the base. */
export interface BackupRequest {
  readonly directory: Directory;
  readonly mode?: Scope["mode"] | undefined;
  readonly keyspace?: string | undefined;
  readonly cf?: string | undefined;
  readonly range?: KeyRange | undefined;
  /** Is recorded in a new backup. The host takes the parts that this calls for. */
  readonly spans?: readonly Dimension[] | undefined;
  readonly timestamp?: Timestamp | undefined;
  /** The first is the base of an incremental backup; the others locate its own bases. */
  readonly bases: readonly Directory[];
  readonly resume: boolean;
  readonly verify: boolean;
  /** A new random number of 64 bits above 0 (`marks.ts`). Without it no mark is left. */
  readonly mark?: bigint | undefined;
  /** A log continues the snapshot, and records an ingestion during it as a gap. */
  readonly isFollowed?: boolean;
  /** Where the stores find `directory`, or why they are not asked to write there. */
  readonly location?: StoreLocation | string | undefined;
  /** Tells how this run has made its data files. */
  readonly onWays?: ((ways: Ways) => void) | undefined;
  /** Tells how many files of earlier runs differ from the cluster, if any do. */
  readonly onOutdated?: (files: number) => void;
  /** Lets the host add files and parts. Every run calls it between the plan and the data files. */
  readonly onPlanned?: (plan: Stored) => Promise<readonly Part[] | void>;
  /** Called before the manifest is written, while the barrier still holds back GC. */
  readonly onCopied?: (backup: Stored) => Promise<void>;
}

export interface BackupJob {
  readonly state: "new" | "interrupted" | "complete";
  readonly plan: Stored;
  readonly bases: readonly Backup[];
  readonly data: ClusterData;
  /** Drawn for this run. */
  readonly now: Timestamp;
  /** All stores support feature level 6. */
  readonly hasNewStores: boolean;
  /** All stores support feature level 7. Older ones list changes without checking a mark. */
  readonly hasBackupMarks: boolean;
}

export async function planBackup(run: Run, request: BackupRequest): Promise<BackupJob> {
  const { directory } = request;
  const existing = await existingBackup(run, request);
  const [baseDirectory] = existing === undefined ? request.bases : [];
  const base = baseDirectory && (await openBackup(baseDirectory, run.digest));
  const model = existing ?? base;
  const scope = scopeOf(request, model);
  const data = new ClusterData(run, scope);
  const info = await clusterInfo(run, data.cluster);
  const { clusterId, apiVersion, isUpgraded, hasBackupMarks } = info;
  if (model !== undefined && model.clusterId !== clusterId) {
    refuse(`${model.directory.path} is a backup of cluster ${model.clusterId}, not ${clusterId}`);
  }
  checkKeyspace(info, scope);
  if (data.isRaw && info.isTikv)
    refuse(
      "the cluster is TiKV, whose raw scans omit expiry times: use BR, or ctl export --raw if storage.enable-ttl is off",
    );
  if (data.isRaw && !isUpgraded) refuse("a raw backup needs feature level 2: upgrade all nodes");
  const now = await data.now();
  const { timestamp = existing?.timestamp ?? now } = request;
  if (timestamp > now) refuse(`timestamp ${timestamp} is ahead of the cluster's oracle (${now})`);
  if (existing !== undefined && timestamp !== existing.timestamp) {
    refuse(`the backup in ${directory.path} has timestamp ${existing.timestamp}`);
  }
  if (base !== undefined && timestamp < base.timestamp) {
    refuse(`timestamp ${timestamp} is older than that of the base (${base.timestamp})`);
  }
  const plan: Stored = existing ?? {
    ...scope,
    id: `${clusterId}-${now}`,
    clusterId,
    apiVersion,
    timestamp,
    base: base && { path: directory.pathTo(base.directory), sha256: base.sha256 },
    spans: request.spans,
    files: [],
    directory,
  };
  const state = existing === undefined ? "new" : plan.files.length > 0 ? "complete" : "interrupted";
  const bases = await basesOf(plan, request.bases, run.digest);
  return { state, plan, bases, data, now, hasNewStores: info.hasStoreBackups, hasBackupMarks };
}

export async function existingBackup(
  run: Run,
  request: BackupRequest,
): Promise<Backup | undefined> {
  const { directory } = request;
  const names = await directory.list();
  if (names.length === 0) return undefined;
  const name = ([MANIFEST, PLAN] as const).find((one) => names.includes(one));
  if (name === undefined) refuse(`${directory.path} is not empty: it holds "${names[0]}"`);
  if (request.resume) return readManifest(directory, name, run.digest);
  return refuse(
    name === MANIFEST
      ? `${directory.path} already holds a backup: use another directory, or --verify-only to check it`
      : `${directory.path} holds an interrupted backup: continue it with --resume`,
  );
}

export function scopeOf(request: BackupRequest, model: Stored | undefined): Scope {
  const { start, end } = request.range ?? model ?? EVERYWHERE;
  const scope: Scope = {
    mode: request.mode ?? model?.mode ?? "transactional",
    keyspace: request.keyspace ?? model?.keyspace,
    cf: request.cf ?? model?.cf ?? "default",
    start,
    end,
  };
  for (const field of Object.keys(scope) as (keyof Scope)[]) {
    if (model === undefined || model[field] === scope[field]) continue;
    const what = field === "start" || field === "end" ? "key range" : field;
    refuse(`the backup in ${model.directory.path} has a different ${what}`);
  }
  if (scope.mode === "raw" && request.timestamp !== undefined) {
    refuse("--timestamp does not apply to raw data, which has no versions");
  }
  if (scope.mode !== "raw" && request.cf !== undefined) refuse("--cf needs --raw");
  return scope;
}

/**
 * The intact files of an interrupted backup, in key order. Damaged ones are removed. Files that
 * overlap an earlier one are left out: a store may write a file although its reply is lost.
 */
export async function recoverFiles(run: Run, { directory, id }: Stored): Promise<FileInfo[]> {
  const files: FileInfo[] = [];
  const names = (await directory.list()).filter((name) => DATA_FILE.test(name));
  await runPhase(run, "checking files", names, async (name, progress) => {
    const bytes = await directory.read(name, MAX_FILE_BYTES);
    if (bytes === undefined) return;
    try {
      const reader = new DataFileReader(directory, name, bytes, run.digest);
      if (reader.id !== id) refuse(`${directory.path}/${name} belongs to another backup`);
      const file = reader.inspect();
      files.push(file);
      progress.keys += file.puts + file.deletes;
      progress.bytes += file.bytes;
    } catch (error) {
      if (!(error instanceof BackupError) || error.reason !== "damaged") throw error;
      await directory.remove(name);
    }
  });
  const disjoint: FileInfo[] = [];
  for (const file of files.sort(byStart)) {
    const end = disjoint.at(-1)?.end;
    if (end === undefined || (end !== "" && end <= file.start)) disjoint.push(file);
  }
  return disjoint;
}
