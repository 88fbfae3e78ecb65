/**
 * Chooses the next version edit. An edit installs one change: a layer with its apply states, a
 * compaction's result, or a trivial move or drop. Pending quarantines and changes to the staged
 * tables are added to any edit.
 */
import { assert } from "../../../base/assert.ts";
import { idKey } from "../../../base/big-endian.ts";
import { equalBytes } from "../../../base/bytes.ts";
import type { RegionId } from "../../../base/ids.ts";
import type { KeyRange } from "../../../base/range.ts";
import * as tree from "../../../base/tree.ts";
import { durableSequence } from "../../log/state.ts";
import type { StorageState } from "../../state.ts";
import type { TableMeta } from "../../table/types.ts";
import { COLUMN_FAMILIES } from "../../types.ts";
import { unite, NO_RANGE_TOMBSTONES } from "../range-tombstones.ts";
import type { ManifestEdit } from "./edit.ts";
import { quarantinedBy } from "../quarantine.ts";
import { isEmpty } from "../memtable/memtable.ts";
import { tablesWithin } from "../hidden.ts";
import { busyTables } from "../compaction/picking.ts";
import type { EditPurpose, RunningCompaction, TreeState } from "../state.ts";
import { isStagingDurable, withoutStaged } from "../staged.ts";
import type { ApplyState, Layer } from "../types.ts";
import { tablesAt } from "../version.ts";
import { crosses, levelAbove, snapshotLevels, tablesIn } from "../compaction/excise.ts";
import type { Choice } from "../compaction/choices.ts";

export interface NextEdit {
  readonly edit: ManifestEdit;
  readonly purpose: EditPurpose;
}

/** The edit for the next finished flush, ingestion or compaction, or for pending metadata. */
export function nextEdit(state: StorageState): NextEdit | undefined {
  const { tree: now, log } = state;
  const layer = now.layers[now.layers.length - 1];
  const tables = layer === undefined ? undefined : readyTables(now, layer);
  if (layer !== undefined && tables !== undefined && layer.sequence <= durableSequence(log)) {
    const { excised, ...changes } = placementOf(now, layer, tables);
    return { edit: { ...layerEdit(now, layer), ...changes }, purpose: { type: "layer", excised } };
  }
  for (const running of now.compactions) {
    const edit = compactionEdit(now, running);
    if (edit !== undefined) {
      return { edit, purpose: { type: "compaction", ticket: running.ticket } };
    }
  }
  const facts = plainEdit(now);
  const isDue =
    facts.quarantined.length + facts.repaired.length > 0 ||
    (facts.staged ?? facts.unreadable ?? facts.verification) !== undefined;
  return isDue ? { edit: facts, purpose: { type: "other" } } : undefined;
}

/** The edit for a trivial move or a drop, which need no job. */
export function choiceEdit(
  now: TreeState,
  choice: Exclude<Choice, { readonly type: "merge" }>,
): NextEdit {
  const { leaving: removed } = choice;
  const plain = { ...plainEdit(now), removed };
  const purpose = { type: "other" } as const;
  if (choice.type === "drop") return { edit: plain, purpose };
  return { edit: { ...plain, added: choice.tables }, purpose };
}

/** The tables of the oldest layer; undefined until its flush has finished. */
function readyTables({ flush }: TreeState, layer: Layer): readonly TableMeta[] | undefined {
  assert(
    flush.type === "idle" || (layer.type === "memtable" && !isEmpty(layer.memtable)),
    "only the oldest layer is flushed",
  );
  if (layer.type === "ingested") return layer.tables;
  if (isEmpty(layer.memtable)) return [];
  return flush.type === "ready" ? flush.tables : undefined;
}

interface Placement extends Pick<ManifestEdit, "added" | "removed"> {
  readonly excised?: KeyRange;
}

/** Where the tables of the oldest layer go, and which ones they make needless. */
function placementOf(now: TreeState, layer: Layer, tables: readonly TableMeta[]): Placement {
  const { staged, replaces } = layer.type === "ingested" ? layer : NOT_INGESTED;
  if (staged !== undefined)
    return {
      added: tables.map((table) => ({ level: levelAbove(now, table), table })),
      removed: [],
    };
  if (replaces !== undefined) {
    const old = tablesIn(now.version, replaces);
    const added = snapshotLevels(tables);
    if (added !== undefined && !old.some(({ table }) => crosses(table, replaces))) {
      const removed = old.map(({ level, table: { cf, number } }) => ({ cf, level, number }));
      return { added, removed, excised: replaces };
    }
  }
  const busy = busyTables(now.compactions.map(({ merge }) => merge));
  const removed = COLUMN_FAMILIES.flatMap((cf) => {
    const rangeTombstones = tables
      .filter((table) => table.cf === cf)
      .reduce((all, table) => unite(all, table.rangeTombstones), NO_RANGE_TOMBSTONES);
    return tablesWithin(now.version, cf, rangeTombstones, busy);
  });
  return { added: tables.map((table) => ({ level: 0, table })), removed };
}

const NOT_INGESTED = { staged: undefined, replaces: undefined };

/** A layer's edit without its tables. */
function layerEdit(now: TreeState, layer: Layer): ManifestEdit {
  const applyStates = layer.type === "memtable" ? layer.applyStates : [layer.applyState];
  const staged = layer.type === "ingested" ? layer.staged : undefined;
  const deferred = layer.type === "memtable" ? (layer.deferred ?? []) : now.deferred;
  return {
    ...(deferred.length + now.deferred.length > 0 && { deferred }),
    ...plainEdit(staged === undefined ? now : withoutStaged(now, staged)),
    batch: layer.sequence,
    quarantined: [...new Set([...now.toQuarantine, ...quarantinedBy(layer)])].filter(
      (region) => !now.quarantined.has(region),
    ),
    applyStates: applyStates.filter((applyState) => !isKnown(now, applyState)),
    forgotten: layer.type === "memtable" ? forgotten(now, layer) : [],
    repaired: [...now.quarantined].filter(
      (region) =>
        now.toRelease.includes(region) ||
        (!now.toQuarantine.has(region) && isRepaired(region, layer)),
    ),
  };
}

function isKnown(now: TreeState, { region, applied, appliedTerm, meta }: ApplyState): boolean {
  const known = tree.get(now.applyStates, idKey(region));
  if (known === undefined || known.applied !== applied) return false;
  return known.appliedTerm === appliedTerm && (known.meta === meta || equalBytes(known.meta, meta));
}

type FrozenLayer = Extract<Layer, { readonly type: "memtable" }>;

/** The regions that the layer removes from the manifest. */
function forgotten(now: TreeState, { applyStates, removed }: FrozenLayer): readonly RegionId[] {
  if (removed !== undefined)
    return removed.filter((region) => tree.get(now.applyStates, idKey(region)) !== undefined);
  const named = new Set(applyStates.map(({ region }) => region));
  const gone: RegionId[] = [];
  for (const [, { region }] of tree.entries(now.applyStates))
    if (!named.has(region)) gone.push(region);
  return gone;
}

/** Whether a quarantined replica has been replaced by a snapshot, or destroyed. */
function isRepaired(region: RegionId, layer: Layer): boolean {
  if (layer.type === "memtable") return isDestroyedIn(layer, region);
  return layer.staged === undefined && layer.applyState.region === region;
}

export function isDestroyedIn({ applyStates, removed }: FrozenLayer, region: RegionId): boolean {
  const applyState = applyStates.find((other) => other.region === region);
  return applyState === undefined ? (removed?.includes(region) ?? true) : applyState.applied === 0;
}

function compactionEdit(now: TreeState, running: RunningCompaction): ManifestEdit | undefined {
  const { merge, result, isExcised } = running;
  if (result === undefined) return undefined;
  if (isExcised) return plainEdit(now);
  const { leaving: removed, toLevel: level, pointers } = merge;
  const added = result.tables.map((table) => ({ level, table }));
  if (level > 0) return { ...plainEdit(now), added, removed, pointers };
  // An edit adds to the top of level 0. To keep a rewritten table's place, newer ones are added
  // again.
  const all = tablesAt(now.version, merge.cf, 0);
  const place = all.findIndex(({ number }) => number === removed[0]?.number);
  assert(place >= 0, "a table that is rewritten within level 0 is still there");
  const newer = all.slice(0, place);
  return {
    ...plainEdit(now),
    added: [...newer.map((table) => ({ level, table })), ...added],
    removed: [...newer.map(({ cf, number }) => ({ cf, level, number })), ...removed],
  };
}

/** An edit with only the pending quarantines and staged tables. */
const plainEdit = (now: TreeState): ManifestEdit => ({
  batch: now.batch,
  nextNumber: now.nextNumber,
  added: [],
  removed: [],
  applyStates: [],
  forgotten: [],
  quarantined: [...now.toQuarantine].filter((region) => !now.quarantined.has(region)),
  repaired: now.toRelease,
  pointers: [],
  ...(!isStagingDurable(now) && { staged: now.staging }),
  ...(now.toVerify !== now.unreadable && { unreadable: now.toVerify }),
  ...(now.verifying !== now.verification && { verification: now.verifying }),
});
