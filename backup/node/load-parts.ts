/** Restores a backup with its parts. All are checked before the first of them is written. */
import { EVERYWHERE, isEmptyRange, within } from "../../engine/base/range.ts";
import type { Chain } from "../core/chain.ts";
import { describeScope } from "../core/coverage.ts";
import { withPrefix } from "../core/entries.ts";
import { lastSegmentNumber } from "../core/log-segment.ts";
import type { Scope } from "../core/manifest.ts";
import { logExtent } from "../core/point-in-time.ts";
import { BackupError, type Directory, refuse, type Run } from "../core/ports.ts";
import type { RestoreResult } from "../core/restore.ts";
import { type ClusterFile, type Lack, readClusterFile } from "./cluster-file.ts";
import { describeLacks, flagsWithout, lacksAmong, lacksOfParts, recordedLacks } from "./lacks.ts";
import { type Loaded, loadBackup, type LoadRequest } from "./load.ts";
import { openParts } from "./parts.ts";
import { isTimeOf } from "./point.ts";
import { namedForReplacing } from "./replace-guards.ts";

export interface PartsRequest extends Omit<LoadRequest, "afterCheck" | "beforeWrites"> {
  /** Where the bases have moved. */
  readonly bases: readonly Directory[];
  /** Selects one kind of keys. */
  readonly mode?: Scope["mode"] | undefined;
  /** Selects one keyspace. If the backup has all keyspaces, `keyspace` selects one too. */
  readonly fromKeyspace?: string | undefined;
  /** With `replace`: accepts that every keyspace of the backup is replaced. */
  readonly allKeyspaces?: boolean;
  /** With `replace`: accepts that raw keys are replaced besides transactional ones. */
  readonly replaceRaw?: boolean;
  /** Accepts that the backup lacks data which the restore is asked for. */
  readonly allowIncomplete: boolean;
  /** Whether the caller restores the backup's etcd keys. */
  readonly hasEtcdKeys: boolean;
  /** Awaited once before the first write, with the ranges of the target that will change. */
  readonly onBegin?: (targets: readonly Scope[]) => Promise<void>;
  /** May refuse the restore, or create its keyspaces. No key has been written yet. */
  readonly prepare?: (file: ClusterFile | undefined, scopes: readonly Scope[]) => Promise<void>;
}

export async function loadParts(run: Run, request: PartsRequest): Promise<Loaded> {
  const { chain, bases, prepare } = request;
  const asked = select([chain, ...(await openParts(chain, bases, run.digest))], request);
  const selected = request.replace === true ? await namedForReplacing(run, request, asked) : asked;
  const file = await readClusterFile(chain[0]);
  // A raw part is read a moment after the snapshot, and has a timestamp of its own.
  const [{ timestamp }] = chain;
  const isSnapshot =
    typeof request.at === "bigint" && (request.at === timestamp || isTimeOf(request.at, timestamp));
  const lacks = await acceptedLacks(
    run,
    { ...request, at: isSnapshot ? "snapshot" : request.at },
    file,
    selected,
  );
  await prepare?.(
    file,
    selected.map(([scope]) => scope),
  );
  const needed = request.replace === true ? selected : await withoutEmpty(selected);
  let begun: Promise<void> | undefined;
  const beforeWrites = async (): Promise<void> =>
    await (begun ??= request.onBegin?.(needed.map(([part]) => targetOf(request, part))));
  const done: Loaded[] = [];
  let checked = 0;
  const loadFrom = async (index: number): Promise<void> => {
    checked = index;
    const part = needed[index];
    if (part === undefined) return;
    const afterCheck = (): Promise<void> => loadFrom(index + 1);
    const at = isSnapshot && part !== chain ? "snapshot" : request.at;
    done.unshift(await loadBackup(run, { ...request, chain: part, at, afterCheck, beforeWrites }));
  };
  await loadFrom(0).catch((error: unknown) => {
    const [part] = needed[checked] ?? [];
    const isOfPart = part !== undefined && selected.length > 1 && error instanceof BackupError;
    if (!isOfPart || error.reason !== "refused") throw error;
    const others = request.isEmbedded ? "" : ", --raw or --keyspace";
    refuse(
      `cannot restore the ${describeScope(part)}: ${error.message}. To restore less, add --transactional${others}`,
    );
  });
  const indexes = {
    collections: done.flatMap((one) => one.indexes.collections),
    repaired: done.reduce((sum, one) => sum + (one.indexes.repaired ?? 0), 0),
  };
  const [first] = done as [Loaded];
  const leftOut = new Set([
    ...(needed[0] === chain ? first.leftOut : (file?.leftOut ?? [])),
    ...lacks.map(({ text }) => text),
  ]);
  const result = sumOf(done.map((one) => one.result));
  return { ...first, file, leftOut: [...leftOut], result, indexes };
}

/** Refuses the restore if the backup lacks data that it is asked for, unless that is accepted. */
async function acceptedLacks(
  run: Run,
  request: PartsRequest,
  file: ClusterFile | undefined,
  selected: readonly Chain[],
): Promise<readonly Lack[]> {
  const { chain, at, replace, replaceRaw, range = EVERYWHERE, hasEtcdKeys } = request;
  const [backup] = chain;
  // Without a flag, the undoing of a range changes no raw keys, and those may lie anywhere.
  const undoesRange = replace === true && !replaceRaw && (range.start !== "" || range.end !== "");
  const mode = request.mode ?? (undoesRange ? "transactional" : undefined);
  const hasLog = (await lastSegmentNumber(backup)) > 0;
  const parts = selected.filter((part) => hasLog && part !== chain).map(([part]) => part);
  const timestamp = at === "snapshot" ? backup.timestamp : at === "latest" ? undefined : at;
  const hasEnds = timestamp === undefined && file?.lacks?.some(({ until }) => until !== undefined);
  const reaches = hasEnds === true ? (await logExtent(run, backup)).to : undefined;
  const keyspace = selectedKeyspace(request);
  const wanted = { mode, keyspace, hasEtcdKeys, timestamp, reaches, range };
  const lacks = lacksAmong(
    [...recordedLacks(backup, file), ...lacksOfParts(backup, parts)],
    wanted,
  );
  if (lacks.length === 0 || request.allowIncomplete) return lacks;
  const isLater = lacks.every(({ after }) => BigInt(after) >= backup.timestamp);
  const ways = [
    ...(selected.includes(chain) && lacks.every(({ kind }) => kind !== "restore")
      ? [flagsWithout(backup, lacks).join(" ")]
      : []),
    ...(isLater ? ["--at snapshot"] : []),
  ];
  const less = ways.length === 0 ? "" : `, or ask for less with ${ways.join(" or ")}`;
  return refuse(`${describeLacks(backup, lacks)}. Accept that with --allow-incomplete${less}`);
}

const selectedKeyspace = ({
  chain: [backup],
  keyspace,
  fromKeyspace,
}: PartsRequest): string | undefined =>
  fromKeyspace ??
  (backup.spans?.includes("keyspace") && backup.apiVersion === 2 ? keyspace : undefined);

const targetOf = (
  { range = EVERYWHERE, addPrefix, keyspace }: PartsRequest,
  part: Scope,
): Scope => ({
  mode: part.mode,
  keyspace: keyspace ?? part.keyspace,
  cf: part.cf,
  ...withPrefix(addPrefix, within(range, part)),
});

function select(chains: readonly [Chain, ...Chain[]], request: PartsRequest): readonly Chain[] {
  const [[{ directory }]] = chains;
  const { mode, range = EVERYWHERE } = request;
  const keyspace = selectedKeyspace(request);
  const named = chains.filter(([one]) => keyspace === undefined || one.keyspace === keyspace);
  if (named.length === 0) {
    refuse(
      `${directory.path} has no keyspace ${keyspace}: --from-keyspace names the one to restore, and --keyspace its target`,
    );
  }
  const ofKind = named.filter(([one]) => mode === undefined || one.mode === mode);
  if (ofKind.length === 0) refuse(`${directory.path} has no ${mode} keys`);
  const inRange = ofKind.filter(([one]) => !isEmptyRange(within(one, range)));
  return inRange.length > 0 ? inRange : ofKind;
}

/** An empty scope asks nothing of the target, which may have such keys, or may not serve any. */
async function withoutEmpty(chains: readonly Chain[]): Promise<readonly Chain[]> {
  const left: Chain[] = [];
  for (const chain of chains) {
    const hasPuts = chain.some(({ files }) => files.some(({ puts }) => puts > 0));
    if (hasPuts || (await lastSegmentNumber(chain[0])) > 0) left.push(chain);
  }
  return left.length > 0 ? left : chains.slice(0, 1);
}

const sumOf = (results: readonly RestoreResult[]): RestoreResult =>
  results.reduce((a, b) => ({
    keys: a.keys + b.keys,
    bytes: a.bytes + b.bytes,
    present: a.present + b.present,
    expired: a.expired + b.expired,
    ...(a.deleted !== undefined && { deleted: a.deleted + (b.deleted ?? 0) }),
    commitTs: a.commitTs < b.commitTs ? a.commitTs : b.commitTs,
  }));
