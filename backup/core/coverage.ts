/**
 * Decides which data a backup covers. One set of files has one scope: a kind of keys, a keyspace
 * and a column family. A backup spans whichever of these its request leaves open, and has a part
 * for each further scope (docs/design/backups.md#backups).
 */
import { Key, prefixEnd } from "../../engine/base/bytes.ts";
import { DEFAULT_KEYSPACE } from "../../engine/base/keyspace.ts";
import { isEncodedKey } from "../../engine/base/memcomparable.ts";
import { EVERYWHERE, isEmptyRange, within } from "../../engine/base/range.ts";
import { COLUMN_FAMILIES } from "../../engine/storage/types.ts";
import { openBackup } from "./chain.ts";
import { ClusterData } from "./cluster-data.ts";
import { quoted } from "./entries.ts";
import { type Backup, type Dimension, DIMENSIONS, type Manifest, type Scope } from "./manifest.ts";
import { type ClusterInfo, clusterInfo, isTidbRange, keyspacesOf } from "./pd-calls.ts";
import { type BackupRequest, existingBackup, scopeOf } from "./plan.ts";
import type { Run } from "./ports.ts";

export interface Coverage {
  /** The scope of the files in the backup's own directory. */
  readonly scope: Scope;
  readonly spans: readonly Dimension[];
  /** The backup that the directory holds, complete or not. */
  readonly existing: Backup | undefined;
  readonly info: ClusterInfo;
}

/** A scope that a backup needs besides its own. */
export interface OtherScope extends Scope {
  readonly folder: string;
  /** The first key in the scope, if the scope was searched for one. */
  readonly example?: Key;
  readonly isDisabled?: boolean;
}

/** An existing backup or a base passes on what it spans, so older ones keep their one scope. */
export async function coverageOf(run: Run, request: BackupRequest): Promise<Coverage> {
  const existing = await existingBackup(run, request);
  const [base] = request.bases;
  const model = existing ?? (base && (await openBackup(base, run.digest)));
  const info = await clusterInfo(run, run.connect("transactional", undefined));
  // With `cf`, the manifest tells a chain whose user has named the kind from an older one.
  const ofOlder: readonly Dimension[] = request.mode === "transactional" ? ["cf"] : [];
  const open = model === undefined ? DIMENSIONS : (model.spans ?? ofOlder);
  const spans = open.filter((dimension) => request[dimension] === undefined);
  if (model !== undefined) return { scope: scopeOf(request, model), spans, existing, info };
  const mode = request.mode ?? (info.isRawOnly ? "raw" : "transactional");
  const isTidb = mode !== "raw" && isTidbRange(request.range ?? EVERYWHERE);
  const keyspace =
    request.keyspace ?? (info.apiVersion === 2 && !isTidb ? DEFAULT_KEYSPACE : undefined);
  return { scope: scopeOf({ ...request, mode, keyspace }, undefined), spans, existing, info };
}

/**
 * The scopes that differ from `scope` only in `spans`, and have keys. The transactional scope of a
 * keyspace counts even without any, so that a restore creates the keyspace. Scopes that are
 * `isKnown` are not searched.
 */
export async function otherScopes(
  run: Run,
  { scope, spans, info }: Omit<Coverage, "existing">,
  isKnown: (other: OtherScope) => boolean = () => false,
): Promise<OtherScope[]> {
  const found: OtherScope[] = [];
  for await (const other of allScopes(run, scope, spans, info)) {
    const differing = DIMENSIONS.filter((dimension) => other[dimension] !== scope[dimension]);
    if (differing.length === 0 || !differing.every((one) => spans.includes(one))) continue;
    if (isKnown(other)) continue;
    if (other.isDisabled === true || (differing.includes("keyspace") && isMainOfKeyspace(other)))
      found.push(other);
    else {
      const example = await firstKey(new ClusterData(run, other), other, info);
      if (example !== undefined) found.push({ ...other, example });
    }
  }
  return found;
}

const isMainOfKeyspace = ({ mode, keyspace }: Scope): boolean =>
  mode === "transactional" && keyspace !== undefined;

/** Describes the keys of the same keyspace and range that `plan` leaves out. */
export async function keysLeftOut(run: Run, plan: Manifest): Promise<string[]> {
  const isCovered = (other: Scope): boolean =>
    DIMENSIONS.every((one) => other[one] === plan[one] || plan.spans?.includes(one) === true);
  if (plan.spans?.includes("mode") === true) return [];
  const info = await clusterInfo(run, run.connect("transactional", undefined));
  const others = await otherScopes(run, { scope: plan, spans: ["mode", "cf"], info });
  return others.filter((other) => !isCovered(other)).map(describeScope);
}

export function describeScope({ mode, keyspace, cf, example }: Scope & { example?: Key }): string {
  const family = cf === "default" ? "" : ` of the column family ${cf}`;
  const place = keyspace === undefined ? "" : ` of keyspace ${keyspace}`;
  return `${mode} keys${family}${place}${example === undefined ? "" : `, such as ${quoted(example)}`}`;
}

/** For the output of a service, which is a log. */
export const withoutExample = (text: string): string => text.replace(/, such as .*/s, "");

async function* allScopes(
  run: Run,
  { start, end, keyspace: own }: Scope,
  spans: readonly Dimension[],
  { apiVersion, isRawOnly }: ClusterInfo,
): AsyncGenerator<OtherScope> {
  const plain = { start, end, mode: "transactional", keyspace: undefined, cf: "default" } as const;
  if (apiVersion === 1) {
    if (!isRawOnly) yield { ...plain, folder: "transactional" };
    for (const cf of COLUMN_FAMILIES)
      yield { ...plain, mode: "raw", cf, folder: cf === "default" ? "raw" : `raw-${cf}` };
    return;
  }
  if (own !== undefined) yield { ...plain, keyspace: own, folder: "transactional" };
  if (own !== undefined) yield { ...plain, keyspace: own, mode: "raw", folder: "raw" };
  if (!spans.includes("keyspace")) return;
  // Folders have ids, because a file system may ignore the case of a name.
  for await (const { id, name: keyspace, isDisabled } of keyspacesOf(run)) {
    if (keyspace === own) continue;
    yield { ...plain, keyspace, isDisabled, folder: `keyspace-${id}` };
    yield { ...plain, keyspace, isDisabled, mode: "raw", folder: `keyspace-${id}-raw` };
  }
  for (const letter of ["m", "t"]) {
    const range = within(plain, { start: Key(letter), end: prefixEnd(Key(letter)) });
    if (!isEmptyRange(range)) yield { ...plain, ...range, folder: `tidb-${letter}` };
  }
}

/** The first key of the kind of `data` in the range. */
export async function firstKey(
  data: ClusterData,
  { start, end }: Scope,
  { apiVersion, isRawOnly, separatesKinds }: ClusterInfo,
): Promise<Key | undefined> {
  // Older stores return the entries of transactions to raw scans.
  const isMixed = data.isRaw && apiVersion === 1 && !isRawOnly && !separatesKinds;
  const limit = isMixed ? data.run.sizes.pageKeys : 1;
  const now = await data.now();
  for (let from: Key | undefined = start; from !== undefined;) {
    if (isEmptyRange({ start: from, end })) break;
    const { entries, next } = await data.keyPage({ start: from, end }, now, limit);
    const found = entries.find(({ key }) => !isMixed || !isEncodedKey(key));
    if (found !== undefined) return found.key;
    from = next;
  }
  return undefined;
}
