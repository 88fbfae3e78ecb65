/**
 * Applies the owner's inputs to the LSM state. `work.ts` then starts the work that they make due.
 */
import { withoutQuarantine, withQuarantine, withQuarantineAtFlush } from "../lsm/quarantine.ts";
import { assert, unreachable } from "../../base/assert.ts";
import type { RegionId, Ticket } from "../../base/ids.ts";
import type { FileName } from "../disk.ts";
import { sequenceOfNow } from "../log/state.ts";
import { withMemtable, withTree } from "../state.ts";
import type { StorageState } from "../state.ts";
import { tableFile } from "../table/file.ts";
import type { StorageEffect } from "../types.ts";
import { onJobDone, onJobFailed } from "../lsm/results.ts";
import { emptyMemtable, isEmpty } from "../lsm/memtable/memtable.ts";
import { type Extraction, type FilesRequest, type TreeState } from "../lsm/state.ts";
import { waitingTables, withoutStaged } from "../lsm/staged.ts";
import type { TreeInput } from "../lsm/types.ts";
import { beginBuild } from "./work.ts";
import { NO_DEBT } from "../lsm/compaction/debt.ts";
import { isDestroyedIn } from "../lsm/manifest/next-edit.ts";

/** Returns the state after `input`, and appends to `effects`. */
export function enterTreeInput(
  state: StorageState,
  input: TreeInput,
  effects: StorageEffect[],
): StorageState {
  const { tree } = state;
  switch (input.type) {
    case "freeze":
      return freeze(state, input);
    case "ingest":
      return ingest(state, input);
    case "build":
      return beginBuild(state, input, effects);
    case "stage":
      return withTree(state, { ...tree, staging: [...tree.staging, input.staged] });
    case "unstage":
      assert(waitingTables(tree).includes(input.staged), "only waiting tables are discarded");
      return withTree(state, withoutStaged(tree, input.staged));
    case "extract":
      return withTree(state, { ...tree, extractions: [...tree.extractions, begun(tree, input)] });
    case "expect":
      return expect(state, input);
    case "release":
      return withTree(state, release(tree, input.ticket));
    case "files": {
      const { ticket, operations } = input;
      return withTree(state, { ...tree, files: [...tree.files, { ticket, operations }] });
    }
    case "discard":
      return withTree(state, discard(tree, input.numbers, effects));
    case "job_done":
      return withTree(state, onJobDone(tree, input.ticket, input.result, effects));
    case "job_failed":
      return withTree(state, onJobFailed(tree, input.ticket, input.failure, effects));
    case "quarantine":
      return withTree(state, withQuarantine(tree, input.region));
    case "quarantine_with_flush":
      return withTree(state, withQuarantineAtFlush(tree, input.region));
    case "end_quarantine":
      return withTree(state, withoutQuarantine(tree, input.region));
    case "unreadable":
      return withTree(state, { ...tree, toVerify: input.tables });
    case "verified":
      return withTree(state, { ...tree, verifying: { ...tree.verifying, ...input.change } });
    case "readable": {
      const damaged = new Map([...tree.damaged].filter(([table]) => table !== input.table));
      return withTree(state, { ...tree, damaged, blockedDebt: NO_DEBT, settled: false });
    }
    case "filter":
      return withTree(state, { ...tree, filters: { ...tree.filters, [input.cf]: input.filter } });
    case "purge": {
      if (tree.toPurge.some(({ number }) => number === input.table.number)) return state;
      return withTree(state, { ...tree, toPurge: [...tree.toPurge, input.table], settled: false });
    }
    case "limit_merges":
      return withTree(state, { ...tree, maxMergeBytes: input.bytes, settled: false });
    case "rest":
      return withTree(state, { ...tree, isStoreIdle: true, settled: false });
    case "pin":
      return withTree(state, { ...tree, pinned: input.pins });
    case "retry":
      return withTree(state, {
        ...tree,
        stalled: false,
        settled: false,
        undeleted: tree.undeleted.map(({ file }) => ({ file, isDue: true })),
      });
    default:
      return unreachable(input);
  }
}

function freeze(
  state: StorageState,
  {
    applyStates,
    removed,
    boundaries = [],
    deferred,
  }: Extract<TreeInput, { readonly type: "freeze" }>,
): StorageState {
  const { tree, memtable, log } = state;
  assert(state.identity !== undefined, "tables are written only after the store has an identity");
  for (let i = 1; i < applyStates.length; i++) {
    assert(applyStates[i - 1]!.region < applyStates[i]!.region, "apply states ascend");
  }
  const sequence = sequenceOfNow(log);
  const layer = { type: "memtable", memtable, applyStates, removed, deferred, sequence } as const;
  // A destroyed replica needs no quarantine.
  const exists = (region: RegionId): boolean => !isDestroyedIn(layer, region);
  return withTree(withMemtable(state, emptyMemtable()), {
    ...tree,
    layers: [{ ...layer, quarantined: tree.toQuarantineWithFlush.filter(exists) }, ...tree.layers],
    boundaries,
    toQuarantine: new Set([...tree.toQuarantine].filter(exists)),
    toQuarantineWithFlush: [],
    stalled: false,
    settled: false,
    isStoreIdle: false,
  });
}

function expect(
  state: StorageState,
  { number, range }: Extract<TreeInput, { readonly type: "expect" }>,
): StorageState {
  const { tree, nextTicket: since } = state;
  if (tree.expected.some((one) => one.number === number)) return state;
  const expected = [...tree.expected, { number, range, since }];
  return withTree(state, { ...tree, expected, settled: false });
}

function ingest(
  state: StorageState,
  { tables, applyState, staged }: Extract<TreeInput, { readonly type: "ingest" }>,
): StorageState {
  const { tree, memtable, log } = state;
  assert(isEmpty(memtable), "tables go on top of a memtable that has just been frozen");
  assert(
    tables.every(({ number }) => number < tree.nextNumber),
    "numbers of received tables have been reserved",
  );
  const sequence = sequenceOfNow(log);
  const replaces = tree.expected.find(({ number }) => number === tables[0]?.number)?.range;
  const expected = tree.expected.filter(({ number }) => number !== tables[0]?.number);
  const layer = { type: "ingested", tables, applyState, sequence, staged, replaces } as const;
  const toQuarantine = new Set(tree.toQuarantine);
  if (staged === undefined) toQuarantine.delete(applyState.region);
  const layers = [layer, ...tree.layers];
  return withTree(state, { ...tree, layers, expected, toQuarantine, isStoreIdle: false });
}

/**
 * Drops the queued writes of these tables and schedules their files for deletion. Otherwise a
 * sender that keeps abandoning transfers because the disk is slow would keep that disk busy for
 * ever.
 */
function discard(tree: TreeState, numbers: readonly number[], effects: StorageEffect[]): TreeState {
  const names = new Set(numbers.map(tableFile));
  const { writing } = tree;
  const isDiscarded = (request: FilesRequest): boolean =>
    !(writing?.type === "files" && writing.request === request) &&
    request.operations.some((one) => one.type !== "sync_directory" && names.has(one.file));
  const dropped = tree.files.filter(isDiscarded);
  const unmade = new Set<FileName>();
  for (const { ticket, operations } of dropped) {
    effects.push({ type: "files_dropped", ticket });
    for (const one of operations) if (one.type === "create") unmade.add(one.file);
  }
  return {
    ...tree,
    expected: tree.expected.filter(({ number }) => !numbers.includes(number)),
    files: tree.files.filter((request) => !dropped.includes(request)),
    obsolete: [...tree.obsolete, ...numbers.filter((number) => !unmade.has(tableFile(number)))],
  };
}

function begun(
  tree: TreeState,
  {
    ticket,
    region,
    start,
    end,
    roomBytes = Infinity,
    olderRuns = 0,
  }: Extract<TreeInput, { readonly type: "extract" }>,
): Extraction {
  assert(
    tree.extractions.every((other) => other.ticket !== ticket),
    "a ticket names one extraction",
  );
  const layersBefore = tree.layers.length;
  return {
    ticket,
    region,
    start,
    end,
    roomBytes,
    olderRuns,
    layersBefore,
    job: undefined,
    released: false,
  };
}

function release(tree: TreeState, ticket: Ticket): TreeState {
  const extraction = tree.extractions.find((other) => other.ticket === ticket);
  // A failed extraction has already been removed.
  if (extraction === undefined) return tree;
  const { job } = extraction;
  if (job !== undefined && job.made === undefined) {
    const extractions = tree.extractions.map((other) =>
      other === extraction ? { ...other, released: true } : other,
    );
    return { ...tree, extractions };
  }
  const extractions = tree.extractions.filter((other) => other !== extraction);
  return { ...tree, extractions, obsolete: [...tree.obsolete, ...(job?.made ?? [])] };
}
