/**
 * Finds the collections of which a restore covers only a part. All keys of a collection begin with
 * its prefix, so the range cuts a collection only if one of its two bounds begins with that prefix.
 */
import { hasPrefix, inRange, type Key, keyAfter } from "../../engine/base/bytes.ts";
import { EVERYWHERE, isEmptyRange, type KeyRange, within } from "../../engine/base/range.ts";
import { entriesIn } from "../../engine/client/backup/chain-files.ts";
import type { Chain } from "../../engine/client/backup/chain.ts";
import { withPrefix } from "../../engine/client/backup/entries.ts";
import { BackupError, type Run } from "../../engine/client/backup/ports.ts";
import type { RestoreRequest } from "../../engine/client/backup/restore.ts";
import { TxnClient } from "../../engine/client/txn/txn-client.ts";
import {
  type AffectedCollection,
  type DefinedIndex,
  type Definition,
  definitionKeyOf,
  DefinitionReader,
  entriesOf,
  type IndexesToBuild,
  NO_INDEXES,
  parseDefinition,
  possiblePrefixes,
  toBuild,
} from "./collection-definitions.ts";

/** `restored` is the chain as of the restored time, which has only the keys of the range. */
export async function indexesCutBy(
  run: Run,
  request: RestoreRequest,
  restored: Chain,
): Promise<IndexesToBuild> {
  const [backup] = request.chain;
  const { addPrefix, keyspace = backup.keyspace } = request;
  const range = withPrefix(addPrefix, within(request.range ?? EVERYWHERE, backup));
  const prefixes = [...new Set([range.start, range.end].flatMap(possiblePrefixes))].filter(
    (prefix) => isCut(range, [{ start: prefix, end: `${prefix}\xff` as Key }]),
  );
  if (backup.mode === "raw" || prefixes.length === 0) return NO_INDEXES;
  const reader = new DefinitionReader();
  const client = new TxnClient(run.connect(backup.mode, keyspace));
  const options = { timeoutMs: run.timeoutMs, signal: run.stop };
  const present = await reader.read({ client, options }, prefixes);
  const collections: AffectedCollection[] = [];
  for (const prefix of prefixes) {
    const key = definitionKeyOf(prefix);
    const saved = (chain: Chain): Promise<Definition | undefined> =>
      savedDefinition(run, chain, addPrefix, key).catch((error: unknown) => {
        // A damaged file outside the range does not stop a restore.
        if (!(error instanceof BackupError)) throw error;
        reader.unchecked ??= error.message;
        return undefined;
      });
    // The definition that the target will have, or else the one that its programs expect.
    const definition = inRange(key, range.start, range.end)
      ? ((await saved(restored)) ?? present.get(prefix))
      : (present.get(prefix) ?? (await saved(request.chain)));
    const records = { start: prefix, end: keyAfter(key) };
    const isAffected = (index: DefinedIndex): boolean =>
      isCut(range, [records, entriesOf(prefix, index)]);
    collections.push({ prefix, indexes: definition?.filter(isAffected) ?? [] });
  }
  return toBuild(collections, reader.unchecked);
}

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
): Promise<Definition | undefined> {
  if (!hasPrefix(targetKey, addPrefix)) return undefined;
  const start = targetKey.slice(addPrefix.length) as Key;
  const range = within({ start, end: keyAfter(start) }, chain[0]);
  if (isEmptyRange(range)) return undefined;
  for await (const [entry] of entriesIn(run, chain, range))
    if (entry !== undefined) return parseDefinition(entry.value);
  return undefined;
}
