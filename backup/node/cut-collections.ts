/**
 * Finds the collections of which a restore covers only a part. All keys of a collection begin with
 * its prefix, so the range cuts a collection only if one of its two bounds begins with that prefix.
 * The other collections are marked too until the restore is complete (`whole-collections.ts`).
 */
import { hasPrefix, inRange, type Key, keyAfter } from "../../engine/base/bytes.ts";
import { EVERYWHERE, isEmptyRange, type KeyRange, within } from "../../engine/base/range.ts";
import { entriesIn } from "../core/chain-files.ts";
import type { Chain } from "../core/chain.ts";
import { ClusterData } from "../core/cluster-data.ts";
import { withPrefix } from "../core/entries.ts";
import { BackupError, type Run } from "../core/ports.ts";
import { restoreBackup, type RestoreRequest, type RestoreResult } from "../core/restore.ts";
import { definitionKeyOf } from "../../client/core/collections/layout.ts";
import { type Spoiling, whileMarked } from "../../client/core/collections/marks.ts";
import { possiblePrefixes } from "../../client/core/collections/nesting.ts";
import { TxnClient } from "../../client/core/txn/txn-client.ts";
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
import {
  removeDefinitions,
  storeMarked,
  type WholeCollections,
  wholeCollections,
} from "./whole-collections.ts";

interface Cut {
  readonly indexes: IndexesToBuild;
  readonly spoiling: readonly Spoiling[];
  /** The collections that lie wholly in the range. */
  readonly whole: WholeCollections;
  readonly target?: Target;
}

export interface MarkedRequest extends RestoreRequest {
  readonly repair?: Repair | undefined;
  /** No program can open the target before the restore is complete. */
  readonly isHidden: boolean;
  /** Awaited before the first key is written, after the last check that may refuse the restore. */
  readonly beforeWrites?: (() => Promise<void>) | undefined;
}

const NO_WHOLE: WholeCollections = { spoiling: [], removed: [] };
const NO_CUT: Cut = { indexes: NO_INDEXES, spoiling: [], whole: NO_WHOLE };

/**
 * Restores the chain `restored`, after it has announced and marked the indexes that this spoils.
 */
export async function restoreWithMarks(
  run: Run,
  request: MarkedRequest,
  restored: Chain,
  warn: (text: string) => void,
): Promise<{ readonly result: RestoreResult; readonly indexes: IndexesToBuild }> {
  let cut = NO_CUT;
  const definitionKeys = (): Key[] =>
    [...cut.spoiling.filter(({ definition }) => definition), ...cut.whole.spoiling].map(
      ({ prefix }) => definitionKeyOf(prefix),
    );
  const hasChanged = ({ keys, present, deleted = 0 }: RestoreResult): boolean =>
    keys + present + deleted + definitionKeys().length > 0;
  const written = await restoreBackup(run, {
    ...request,
    chain: restored,
    async keysToSkip() {
      cut = await cutBy(run, request, restored);
      return definitionKeys();
    },
    async aroundWrites(write) {
      const { indexes, spoiling, whole, target } = cut;
      await request.beforeWrites?.();
      if (request.repair === undefined) indexWarnings(indexes, "restore").forEach(warn);
      if (target === undefined) return write();
      const own = [...spoiling, ...whole.spoiling];
      const all = request.isHidden ? own : await storeMarked(target, own);
      const done = await whileMarked(target.client, all, target.options, write, hasChanged);
      await removeDefinitions(target, whole.removed);
      return done;
    },
  });
  const result = withDefinitions(written, cut.whole);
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
async function cutBy(run: Run, request: MarkedRequest, restored: Chain): Promise<Cut> {
  const [backup] = request.chain;
  const { addPrefix, keyspace = backup.keyspace } = request;
  const range = withPrefix(addPrefix, within(request.range ?? EVERYWHERE, backup));
  const prefixes = [...new Set([range.start, range.end].flatMap(possiblePrefixes))].filter(
    (prefix) => isCut(range, [keysOf(prefix)]),
  );
  if (backup.mode === "raw") return NO_CUT;
  const data = new ClusterData(run, { ...backup, keyspace });
  const client = new TxnClient(data.cluster);
  const options = { timeoutMs: run.timeoutMs, signal: run.stop };
  const target = { client, options };
  const present = await readDefinitions(target, prefixes);
  const collections: AffectedCollection[] = [];
  const spoiling: Spoiling[] = [];
  for (const prefix of prefixes) {
    const own = present.get(prefix);
    const isReplaced = own !== undefined && request.replace === true;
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
  const { replace = false, resume } = request;
  const wanted = { chain: restored, range, addPrefix, replace, resume };
  const whole = request.isHidden
    ? NO_WHOLE
    : await wholeCollections(data, target, wanted, new Set(prefixes));
  return { indexes: toBuild(collections), spoiling, whole, target };
}

/** Counts the definitions that the target has gained or lost, like the other keys. */
function withDefinitions(
  result: RestoreResult,
  { spoiling, removed }: WholeCollections,
): RestoreResult {
  const added = spoiling.filter(({ known }) => known === undefined);
  const bytes = added.reduce(
    (sum, { prefix, definition }) => sum + definitionKeyOf(prefix).length + definition!.length,
    result.bytes,
  );
  const deleted = result.deleted !== undefined && { deleted: result.deleted + removed.length };
  return { ...result, keys: result.keys + added.length, bytes, ...deleted };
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
