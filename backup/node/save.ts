/** Takes a backup with its parts, for `rutile backup` and for the call of `rutile/embedded`. */
import { randomBytes } from "node:crypto";
import { takeBackup } from "../core/backup.ts";
import { type Chain, openBackup, type Stored } from "../core/chain.ts";
import {
  type Coverage,
  coverageOf,
  describeScope,
  withoutExample,
  keysLeftOut,
  type OtherScope,
  otherScopes,
} from "../core/coverage.ts";
import { lastSegmentNumber } from "../core/log-segment.ts";
import { MANIFEST, type Part, PLAN } from "../core/manifest.ts";
import type { BackupRequest } from "../core/plan.ts";
import { BackupError, type Directory, refuse, type Run } from "../core/ports.ts";
import {
  type ClusterFile,
  NO_PLACEMENT,
  readClusterFile,
  writeClusterFile,
} from "./cluster-file.ts";
import type { BackupDirectory } from "./directory.ts";
import { isSameRestore, withLacks } from "./lacks.ts";
import { basesOfPart, openParts } from "./parts.ts";
import { timeOf } from "./times.ts";
import { outdatedFiles } from "./warnings.ts";

export interface SaveRequest extends Omit<BackupRequest, "onPlanned" | "location" | "spans"> {
  readonly directory: BackupDirectory;
  /** Gives `BackupRequest.location` for the directory and for each part. */
  readonly locate?: (directory: BackupDirectory) => BackupRequest["location"];
  /** Accepts that disabled keyspaces, which cannot be read, are left out. */
  readonly skipDisabled?: boolean;
  /** Reads what the placement driver holds. */
  readonly stateOf: (plan: Stored) => Promise<ClusterFile>;
  readonly warn: (text: string) => void;
}

/** Returns a random value for `BackupRequest.mark`. */
export const newMark = (): bigint => randomBytes(8).readBigUInt64BE() | 1n;

/** Returns the chain of the backup's own files, and then those of its parts. */
export function saveBackup(run: Run, request: SaveRequest): Promise<readonly [Chain, ...Chain[]]> {
  const { directory, warn } = request;
  return directory.whileLocked(async () => {
    const names = await directory.list();
    const wasComplete = names.includes(MANIFEST);
    const coverage = await coverageOf(run, request);
    // The plan is removed last, so a run that has left it has not reported its success.
    if (wasComplete && !names.includes(PLAN) && request.timestamp === undefined) {
      refuse(
        `${directory.path} already holds a complete backup of ${timeOf(coverage.existing!.timestamp)}, so --resume would save nothing: take a new backup in another directory`,
      );
    }
    const spans = coverage.existing === undefined ? coverage.spans : coverage.existing.spans;
    const whole = { ...coverage, spans: spans ?? [] };
    const others = wasComplete ? [] : await otherScopes(run, whole);
    refuseUncovered(request, coverage, others);
    const skipped = others.filter(({ isDisabled }) => isDisabled === true).map(describeScope);
    const readable = others.filter(({ isDisabled }) => isDisabled !== true);
    const own = requestOf(request, whole);
    const chain = await takeBackup(run, {
      ...own,
      async onPlanned(plan) {
        const state = await request.stateOf(plan);
        await saveClusterFile(run, plan, { ...state, leftOut: [...skipped, ...state.leftOut] });
        return saveParts(run, request, plan, readable);
      },
    });
    const parts = await openParts(chain, request.bases, run.digest);
    if (!wasComplete) return [chain, ...parts];
    for (const [part, ...rest] of parts) {
      const [bases, { verify }] = [rest.map((base) => base.directory), request];
      await takeBackup(run, { directory: part.directory, bases, resume: true, verify });
    }
    warn(
      `${directory.path} already held the complete backup of ${timeOf(chain[0].timestamp)}; nothing new was saved`,
    );
    return [chain, ...parts];
  });
}

/** The request of a `--follow`. A new log is refused if it would lack some of the keys. */
export async function logRequest(run: Run, request: SaveRequest): Promise<BackupRequest> {
  const coverage = await coverageOf(run, { ...request, resume: true });
  const { existing, scope } = coverage;
  const isNew = existing === undefined || (await lastSegmentNumber(existing)) === 0;
  const others = isNew && scope.mode !== "raw" ? await otherScopes(run, coverage) : [];
  if (others.length > 0) {
    const flags = [
      ...(others.some(({ keyspace }) => keyspace !== scope.keyspace) ? ["--keyspace NAME"] : []),
      ...(others.some(({ mode }) => mode === "raw") ? ["--transactional"] : []),
    ];
    refuse(
      `a log holds the transactional keys of one keyspace, but the cluster also has ${withoutExample(describeScope(others[0]!))}: accept that with ${flags.join(" and ")}, and back up the rest separately`,
    );
  }
  return requestOf(request, coverage);
}

/** Returns what the backup leaves out. */
export async function saveClusterFile(
  run: Run,
  plan: Stored,
  state: ClusterFile,
): Promise<readonly string[]> {
  const { lacks = [], ...placement } = state;
  // A resumed backup keeps its snapshot, also if the restore has finished since.
  const earlier = (await readClusterFile(plan).catch(unlessDamaged))?.lacks ?? [];
  const restores = [...earlier.filter(({ kind }) => kind === "restore"), ...lacks].filter(
    (lack, at, all) => all.findIndex((one) => isSameRestore(one, lack)) === at,
  );
  const leftOut = [...(await keysLeftOut(run, plan)), ...state.leftOut];
  const file = withLacks({ ...placement, leftOut }, restores);
  await writeClusterFile(plan, file);
  return file.leftOut;
}

/** The file is about to be replaced. */
function unlessDamaged(error: unknown): undefined {
  if (!(error instanceof BackupError) || error.reason !== "damaged") throw error;
}

const requestOf = (
  request: SaveRequest,
  { scope, spans }: Pick<Coverage, "scope" | "spans">,
): BackupRequest => ({
  ...request,
  mode: scope.mode,
  keyspace: scope.keyspace,
  spans,
  location: request.locate?.(request.directory),
  onOutdated: (count) => request.warn(outdatedFiles(count)),
});

function refuseUncovered(
  { timestamp, skipDisabled }: SaveRequest,
  { info, scope }: Coverage,
  others: readonly OtherScope[],
): void {
  const disabled = others.find(({ isDisabled }) => isDisabled === true);
  if (disabled !== undefined && skipDisabled !== true) {
    refuse(
      `keyspace ${disabled.keyspace} is disabled, and cannot be read: enable it, or leave it out with --skip-disabled`,
    );
  }
  const raw = others.find(({ mode, isDisabled }) => mode === "raw" && isDisabled !== true);
  if (raw === undefined || scope.mode === "raw") return;
  const found = `the cluster has ${describeScope(raw)}`;
  if (timestamp !== undefined)
    refuse(
      `${found}, whose past values --timestamp cannot read: leave them out with --transactional`,
    );
  if (info.isTikv) {
    refuse(
      `the cluster is TiKV, and has ${describeScope(raw)}: back up the rest with --transactional, and copy the raw keys with ctl export --raw`,
    );
  }
  if (info.apiVersion === 1 && !info.separatesKinds) {
    refuse(
      `${found}, which stores before release 0.14.0 mix with transactional data: finish the upgrade, or take one backup with --transactional and one with --raw`,
    );
  }
}

/** A resumed run need not name its base again. */
const baseDirectories = (
  { base, directory }: Stored,
  { bases }: SaveRequest,
): readonly Directory[] =>
  bases.length > 0 || base === undefined ? bases : [directory.resolve(base.path)];

/**
 * Each part takes the rest between its plan and its files. So the GC barriers of all keyspaces are
 * set before any data is copied, and every part can read at the timestamp of `whole`.
 */
async function saveParts(
  run: Run,
  request: SaveRequest,
  whole: Stored,
  [scope, ...rest]: readonly OtherScope[],
): Promise<readonly Part[]> {
  if (scope === undefined) return [];
  const { folder, mode, cf, start, end } = scope;
  const directory = request.directory.folder(folder);
  const isRaw = mode === "raw";
  const bases = await basesOfPart(folder, baseDirectories(whole, request), run.digest);
  let later: readonly Part[] | undefined;
  const own = {
    ...requestOf({ ...request, directory }, { scope, spans: [] }),
    cf: isRaw ? cf : undefined,
    range: { start, end },
    timestamp: isRaw ? undefined : whole.timestamp,
    bases,
    resume: true,
    mark: request.mark && newMark(),
    async onPlanned(plan: Stored): Promise<void> {
      await writeClusterFile(plan, { ...NO_PLACEMENT, leftOut: [] });
      later = await saveParts(run, request, whole, rest);
    },
  };
  await directory.whileLocked(() => takeBackup(run, own));
  const { sha256 } = await openBackup(directory, run.digest);
  return [{ folder, sha256 }, ...(later ?? (await saveParts(run, request, whole, rest)))];
}
