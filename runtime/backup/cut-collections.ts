/**
 * Finds the collections of which a restore covers only a part. All keys of a collection begin with
 * its prefix, so the range cuts a collection only if one of its two bounds begins with that prefix.
 * A whole collection that a bound names is marked too while it is replaced, because the restore may
 * be interrupted.
 */
import { hasPrefix, inRange, type Key, keyAfter } from "../../engine/base/bytes.ts";
import { EVERYWHERE, isEmptyRange, type KeyRange, within } from "../../engine/base/range.ts";
import { entriesIn } from "../../engine/client/backup/chain-files.ts";
import type { Chain } from "../../engine/client/backup/chain.ts";
import { withPrefix } from "../../engine/client/backup/entries.ts";
import { BackupError, type Run } from "../../engine/client/backup/ports.ts";
import {
  restoreBackup,
  type RestoreRequest,
  type RestoreResult,
} from "../../engine/client/backup/restore.ts";
import { definitionKeyOf } from "../../engine/client/collections/layout.ts";
import { type Spoiling, whileMarked } from "../../engine/client/collections/marks.ts";
import { possiblePrefixes } from "../../engine/client/collections/nesting.ts";
import { TxnClient } from "../../engine/client/txn/txn-client.ts";
import {
  type AffectedCollection,
  type DefinedIndex,
  entriesOf,
  type IndexesToBuild,
  indexWarnings,
  type Target,
  namesOf,
  NO_INDEXES,
  parseDefinition,
  readDefinitions,
  type Repair,
  toBuild,
} from "./collection-definitions.ts";

interface Cut {
  readonly indexes: IndexesToBuild;
  readonly spoiling: readonly Spoiling[];
  readonly target?: Target;
}

const NO_CUT: Cut = { indexes: NO_INDEXES, spoiling: [] };

/**
 * Restores the chain `restored`, after it has announced and marked the indexes that this spoils.
 */
export async function restoreWithMarks(
  run: Run,
  request: RestoreRequest & { readonly repair?: Repair | undefined },
  restored: Chain,
  warn: (text: string) => void,
): Promise<{ readonly result: RestoreResult; readonly indexes: IndexesToBuild }> {
  let cut = NO_CUT;
  const definitionKeys = (): Key[] =>
    cut.spoiling
      .filter(({ definition }) => definition)
      .map(({ prefix }) => definitionKeyOf(prefix));
  const hasChanged = ({ keys, present, deleted = 0 }: RestoreResult): boolean =>
    keys + present + deleted + definitionKeys().length > 0;
  const result = await restoreBackup(run, {
    ...request,
    chain: restored,
    async keysToSkip() {
      cut = await cutBy(run, request, restored);
      return definitionKeys();
    },
    aroundWrites(write) {
      const { indexes, spoiling, target } = cut;
      if (request.repair === undefined) indexWarnings(indexes, "restore").forEach(warn);
      if (target === undefined) return write();
      return whileMarked(target.client, spoiling, target.options, write, hasChanged);
    },
  });
  if (request.repair !== undefined && cut.target !== undefined) {
    const left = await request.repair(cut.target, hasChanged(result) ? cut.indexes : NO_INDEXES);
    indexWarnings(left, "restore").forEach(warn);
    return { result, indexes: left };
  }
  if (hasChanged(result)) return { result, indexes: cut.indexes };
  if (cut.indexes.collections.length > 0) warn("no key has changed, so no index needs a build");
  return { result, indexes: NO_INDEXES };
}

/** `restored` is the chain as of the restored time, which has only the keys of the range. */
async function cutBy(run: Run, request: RestoreRequest, restored: Chain): Promise<Cut> {
  const [backup] = request.chain;
  const { addPrefix, keyspace = backup.keyspace } = request;
  const range = withPrefix(addPrefix, within(request.range ?? EVERYWHERE, backup));
  const prefixes = [...new Set([range.start, range.end].flatMap(possiblePrefixes))].filter(
    (prefix) => !isEmptyRange(within(keysOf(prefix), range)),
  );
  if (backup.mode === "raw" || prefixes.length === 0) return NO_CUT;
  const client = new TxnClient(run.connect(backup.mode, keyspace));
  const options = { timeoutMs: run.timeoutMs, signal: run.stop };
  const present = await readDefinitions({ client, options }, prefixes);
  const collections: AffectedCollection[] = [];
  const spoiling: Spoiling[] = [];
  for (const prefix of prefixes) {
    const own = present.get(prefix);
    const isReplaced = own !== undefined && request.replace === true;
    if (!isReplaced && !isCut(range, [keysOf(prefix)])) continue;
    const key = definitionKeyOf(prefix);
    const isInRange = inRange(key, range.start, range.end);
    const saved = (chain: Chain): Promise<Uint8Array | undefined> =>
      savedDefinition(run, chain, addPrefix, key).catch((error: unknown) => {
        // A damaged file outside the range does not stop a restore. It is read only if the target
        // has no definition, and so no index to spoil.
        if (isInRange || !(error instanceof BackupError)) throw error;
        return undefined;
      });
    // The definition that the target will have, or else the one that its programs expect.
    const bytes = isInRange ? await saved(restored) : undefined;
    const definition =
      parseDefinition(bytes) ??
      own ??
      (isInRange ? undefined : parseDefinition(await saved(request.chain)));
    const records = { start: prefix, end: keyAfter(key) };
    const isAffected = (index: DefinedIndex): boolean =>
      isCut(range, [records, entriesOf(prefix, index)]);
    const indexes = definition?.filter(isAffected) ?? [];
    if (indexes.length === 0 && !isReplaced && (own === undefined || isInRange)) continue;
    collections.push({ prefix, indexes });
    spoiling.push({
      prefix,
      during: namesOf(own?.filter((one) => isInRange || isAffected(one)) ?? []),
      after: namesOf(indexes),
      known: own && namesOf(own),
      definition: parseDefinition(bytes) && bytes,
    });
  }
  const indexes = toBuild(collections);
  return { indexes, spoiling, target: { client, options } };
}

const keysOf = (prefix: Key): KeyRange => ({ start: prefix, end: `${prefix}\xff` as Key });

/** Whether `range` has some keys of `parts`, and not all. */
function isCut(range: KeyRange, parts: readonly KeyRange[]): boolean {
  const overlaps = (part: KeyRange): boolean => !isEmptyRange(within(part, range));
  const isCovered = ({ start, end }: KeyRange): boolean =>
    range.start <= start && (range.end === "" || end <= range.end);
  return parts.some(overlaps) && !parts.every(isCovered);
}

/** `targetKey` is the key of the definition in the target, where it begins with `addPrefix`. */
async function savedDefinition(
  run: Run,
  chain: Chain,
  addPrefix: Key,
  targetKey: Key,
): Promise<Uint8Array | undefined> {
  if (!hasPrefix(targetKey, addPrefix)) return undefined;
  const start = targetKey.slice(addPrefix.length) as Key;
  const range = within({ start, end: keyAfter(start) }, chain[0]);
  if (isEmptyRange(range)) return undefined;
  for await (const [entry] of entriesIn(run, chain, range))
    if (entry !== undefined) return entry.value?.slice();
  return undefined;
}
