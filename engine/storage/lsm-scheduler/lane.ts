/**
 * Handles completed and failed writes of the table lane: version edits, deletions, received files.
 */
import { assert, unreachable } from "../../base/assert.ts";
import type { KeyRange } from "../../base/range.ts";
import type { StorageEffect } from "../types.ts";
import { tableNumber } from "../table/file.ts";
import type { DiskFailure, FileName } from "../disk.ts";
import { temporary, manifestFile } from "../files.ts";
import type { StorageState } from "../state.ts";
import { withTree } from "../state.ts";
import { debtOf } from "../lsm/compaction/debt.ts";
import { isOutputOf } from "../lsm/jobs/job.ts";
import { applyEdit } from "../lsm/manifest/edit.ts";
import { hasRangeTombstones, isEmpty } from "../lsm/memtable/memtable.ts";
import { onStagingEdit, withoutStaged } from "../lsm/staged.ts";
import { retryDamaged, type TreeState, type TreeWriting } from "../lsm/state.ts";
import { rangesMeet } from "../lsm/version.ts";

type EditWriting = Extract<TreeWriting, { readonly type: "edit" }>;

/** The write in flight has completed. */
export function finishTreeWrite(state: StorageState, effects: StorageEffect[]): StorageState {
  const { writing } = state.tree;
  assert(writing !== undefined, "a write is under way");
  const now: TreeState = { ...state.tree, writing: undefined };
  switch (writing.type) {
    case "removal": {
      const gone = new Set(writing.numbers);
      return withTree(state, { ...now, obsolete: now.obsolete.filter((n) => !gone.has(n)) });
    }
    case "files":
      assert(now.files[0] === writing.request, "received files are written in order");
      effects.push({ type: "files_written", ticket: writing.request.ticket });
      return withTree(state, { ...now, files: now.files.slice(1) });
    case "edit":
      return withTree(state, afterEdit(state, now, writing, effects));
    default:
      return unreachable(writing);
  }
}

/**
 * The write in flight has failed. Returns undefined if the store must stop. A full disk loses
 * nothing, because the write is retried later. After any other failure of a manifest write, it is
 * unknown what is durable.
 */
export function failTreeWrite(
  state: StorageState,
  reason: DiskFailure,
  file: FileName,
  effects: StorageEffect[],
): StorageState | undefined {
  const { writing } = state.tree;
  assert(writing !== undefined, "a write is under way");
  const now: TreeState = { ...state.tree, writing: undefined };
  const undeleted =
    reason === "missing" ? now.undeleted : [...now.undeleted, { file, isDue: false }];
  switch (writing.type) {
    case "removal": {
      // The files before `file` were deleted.
      const at = writing.numbers.indexOf(tableNumber(file) ?? 0);
      const done = new Set(at < 0 ? writing.numbers : writing.numbers.slice(0, at + 1));

      return withTree(state, {
        ...now,
        obsolete: now.obsolete.filter((n) => !done.has(n)),
        undeleted,
      });
    }
    case "files": {
      const { ticket, operations } = writing.request;
      assert(now.files[0] === writing.request, "the request that fails is the oldest");
      effects.push({ type: "files_failed", ticket, reason, file });
      const isRemoval = operations.every(({ type }) => type === "remove");
      return withTree(state, {
        ...now,
        ...(isRemoval && { undeleted }),
        files: now.files.slice(1),
      });
    }
    case "edit":
      if (isDone(writing, file))
        return withTree(state, afterEdit(state, { ...now, undeleted }, writing, effects));
      if (reason !== "no_space" || !isHarmless(writing, file)) return undefined;
      effects.push({ type: "stalled", reason, file });
      // A failed rewrite leaves its temporary file.
      return withTree(
        state,
        withoutEdit(
          writing.rewrites ? { ...now, undeleted } : now,
          writing,
          state.config.lsm.manifestBytes,
        ),
      );
    default:
      return unreachable(writing);
  }
}

/** Whether the rewrite succeeded, and only the deletion of the previous manifest failed. */
const isDone = ({ rewrites, manifest }: EditWriting, file: FileName): boolean =>
  rewrites && file === manifestFile(manifest.number - 1);

/** Whether the failure left the previous manifest current. */
const isHarmless = ({ rewrites, manifest }: EditWriting, file: FileName): boolean =>
  !rewrites || file === temporary(manifestFile(manifest.number));

function withoutEdit(now: TreeState, { rewrites }: EditWriting, manifestBytes: number): TreeState {
  const { manifest } = now;
  if (manifest === undefined) return { ...now, stalled: true };
  // The disk may have no space for a rewrite but enough for an append, so postpone the rewrite.
  if (rewrites) return { ...now, stalled: true, rewriteBytes: manifest.size + manifestBytes };
  return { ...now, stalled: true, manifest: { ...manifest, torn: true } };
}

/** Installs a version edit that has become durable. */
function afterEdit(
  { config }: StorageState,
  before: TreeState,
  { edit, manifest, purpose }: EditWriting,
  effects: StorageEffect[],
): TreeState {
  assert(
    manifest.sequence === (before.manifest?.sequence ?? 0) + 1,
    "edits become durable one by one",
  );
  assert(edit.nextNumber <= before.nextNumber, "no table number is given back");
  const facts = applyEdit(before, edit);
  assert(typeof facts !== "string", () => `an edit is true: ${JSON.stringify(facts)}`);
  const moved = new Set(edit.added.map(({ table }) => table.number));
  const gone = edit.removed.flatMap(({ number }) => (moved.has(number) ? [] : [number]));
  const now: TreeState = {
    ...before,
    ...facts,
    manifest,
    obsolete: [...before.obsolete, ...gone, ...onStagingEdit(before, edit, effects)],
    toPurge: before.toPurge.filter(({ number }) => !gone.includes(number)),
    toRelease: before.toRelease.filter((region) => facts.quarantined.has(region)),
    debt: debtOf(facts.version, config.lsm),
    settled: false,
  };
  switch (purpose.type) {
    case "layer":
      return afterLayer(withExcised(now, purpose.excised), effects);
    case "compaction": {
      const ended = now.compactions.find(({ ticket }) => ticket === purpose.ticket);
      assert(ended?.result !== undefined, "the completed edit has its finished compaction");
      // If the compaction's result was discarded, the tables that it wrote are obsolete.
      const unused = ended.result.tables
        .map(({ number }) => number)
        .filter((number) => isOutputOf(ended, number) && !moved.has(number));
      const compactions = now.compactions.filter((other) => other !== ended);
      return { ...now, compactions, obsolete: [...now.obsolete, ...unused] };
    }
    case "other":
      return now;
    default:
      return unreachable(purpose);
  }
}

function withExcised(now: TreeState, range: KeyRange | undefined): TreeState {
  if (range === undefined) return now;
  const compactions = now.compactions.map((running) =>
    rangesMeet(running.merge.hull, range) ? { ...running, isExcised: true } : running,
  );
  return { ...now, compactions };
}

function afterLayer(now: TreeState, effects: StorageEffect[]): TreeState {
  const layer = now.layers[now.layers.length - 1];
  assert(layer !== undefined, "the completed edit has its layer");
  assert(now.flush.type !== "running", "a layer enters the version after its flush has ended");
  assert(
    now.flush.type === "ready" || layer.type === "ingested" || isEmpty(layer.memtable),
    "a memtable is dropped only after its flush",
  );
  const applyStates = layer.type === "memtable" ? layer.applyStates : [layer.applyState];
  effects.push({ type: "flushed", layer: layer.type, applyStates });
  // New range tombstones may cover blocks that compactions could not read.
  const rangeTombstones = layer.type === "ingested" || hasRangeTombstones(layer.memtable);
  const staged = layer.type === "ingested" ? layer.staged : undefined;
  const next: TreeState = {
    ...(staged === undefined ? now : withoutStaged(now, staged)),
    layers: now.layers.slice(0, -1),
    flush: { type: "idle" },
    extractions: now.extractions.map((extraction) =>
      extraction.layersBefore === 0
        ? extraction
        : { ...extraction, layersBefore: extraction.layersBefore - 1 },
    ),
  };
  return rangeTombstones ? retryDamaged(next) : next;
}
