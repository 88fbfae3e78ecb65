/**
 * Records in PD's etcd store which ranges a restore has begun and not finished, so that
 * `ctl health` and backups report them (docs/design/formats.md). A record ends when a restore of
 * its range is complete, whichever backup that has used.
 */
import { createHash } from "node:crypto";
import { EMPTY_KEY, hex, type Key, keyFromBytes, prefixEnd } from "../../engine/base/bytes.ts";
import { isEmptyRange, within } from "../../engine/base/range.ts";
import type { Manifest, Scope } from "../../backup/core/manifest.ts";
import { isRecord } from "../../client/core/options.ts";
import { type Lack, RESTORES_PREFIX } from "../../backup/node/cluster-file.ts";
import type { PdAccess } from "./pd-access.ts";
import { hasPlacementState } from "./placement.ts";

export interface RestoreRecord extends Scope {
  readonly key: Key;
  /** The location of the backup, as the command has printed it. */
  readonly backup: string;
  readonly startedAt: string;
}

const MAX_NAMED_RESTORES = 20;

export async function beginRestore(
  pd: PdAccess,
  backup: string,
  targets: readonly Scope[],
): Promise<void> {
  const startedAt = new Date().toISOString();
  for (const { mode, keyspace, cf, start, end } of targets) {
    const target = { mode, keyspace, cf, start: hex(start), end: hex(end) };
    const name = createHash("sha256").update(JSON.stringify(target)).digest("hex");
    const value = JSON.stringify({ ...target, backup, startedAt });
    await pd.put((RESTORES_PREFIX + name) as Key, Buffer.from(value));
  }
}

export async function endRestore(pd: PdAccess, targets: readonly Scope[]): Promise<void> {
  for (const record of await readRecords(pd))
    if (targets.some((target) => covers(target, record))) await pd.delete(record.key);
}

/** False if no restore of `backup` is unfinished. */
export async function abandonRestore(pd: PdAccess, backup: string): Promise<boolean> {
  const records = (await readRecords(pd)).filter((record) => record.backup === backup);
  for (const { key } of records) await pd.delete(key);
  return records.length > 0;
}

/** A sentence for each restore that is running or was interrupted. */
export async function unfinishedRestores(pd: PdAccess): Promise<string[]> {
  const texts = (await readRecords(pd)).map(
    ({ backup, startedAt }) =>
      `the restore of ${backup} that began at ${startedAt} has not finished, so data may be missing: if it was interrupted, repeat it with --resume, or keep what it has written with rutile restore ${backup} --abandon`,
  );
  return [...new Set(texts)].slice(0, MAX_NAMED_RESTORES);
}

/** What `backup` lacks because of the restores whose ranges it has a part of. */
export function lacksOfRestores(records: readonly RestoreRecord[], backup: Manifest): Lack[] {
  const isSaved = (record: RestoreRecord): boolean =>
    !isEmptyRange(within(record, backup)) &&
    (["mode", "keyspace", "cf"] as const).every(
      (name) => record[name] === backup[name] || backup.spans?.includes(name) === true,
    );
  return records.filter(isSaved).map(({ mode, keyspace, start, end, backup: source }) => ({
    kind: "restore",
    keyspace,
    after: "0",
    of: { mode, start: hex(start), end: hex(end) },
    text: `the rest of the unfinished restore of ${source}`,
  }));
}

const covers = (target: Scope, record: Scope): boolean =>
  target.mode === record.mode &&
  target.keyspace === record.keyspace &&
  target.cf === record.cf &&
  target.start <= record.start &&
  (target.end === EMPTY_KEY || (record.end !== EMPTY_KEY && record.end <= target.end));

/** For the source of a backup, which may be TiKV. */
export const restoresIn = async (pd: PdAccess): Promise<RestoreRecord[]> =>
  (await hasPlacementState(pd)) ? await readRecords(pd) : [];

async function readRecords(pd: PdAccess): Promise<RestoreRecord[]> {
  const pairs = await pd.readRange(RESTORES_PREFIX, prefixEnd(RESTORES_PREFIX));
  return pairs.flatMap(({ key, value }) => parseRecord(key, value) ?? []);
}

/** Any administrator may have written the key. */
function parseRecord(key: Key, value: Uint8Array): RestoreRecord | undefined {
  let fields: unknown;
  try {
    fields = JSON.parse(Buffer.from(value).toString());
  } catch {
    return undefined;
  }
  const names = ["mode", "cf", "start", "end", "backup", "startedAt"];
  if (!isRecord(fields) || names.some((name) => typeof fields[name] !== "string")) return undefined;
  const record = fields as unknown as RestoreRecord;
  const keyOf = (digits: string): Key => keyFromBytes(Buffer.from(digits, "hex"));
  return { ...record, key, start: keyOf(record.start), end: keyOf(record.end) };
}
