/**
 * The LSM tree's scheduler: it starts jobs, and the writes of the table lane. Flushes start before
 * compactions, because they free memory. The tree maintains these invariants:
 *
 * 1. Sources are ordered by age: the memtable, the layers, level 0, then levels 1 to 6. For any
 *    key, a higher source has the newer entry, so entries need no sequence numbers.
 * 2. The tables of each level from 1 on are sorted and disjoint (`version.ts`).
 * 3. Layers enter the version oldest first, each in one edit with its apply states. At most one
 *    flush runs, and it is that of the oldest layer.
 * 4. A layer's edit is written only after the log batch of its freeze is durable, so the manifest's
 *    applied indexes are never ahead of the durable log.
 * 5. A table's file and directory entry are synced before an edit refers to it.
 * 6. The table lane has at most one write in flight, and the version changes only when an edit is
 *    durable. Compactions are picked only while no write is in flight.
 * 7. Running compactions share no input table, and a purge runs alone.
 * 8. A file is deleted only when neither the durable manifest, a job nor a pinned snapshot needs
 *    it.
 * 9. A job's table numbers are reserved before it starts, so no two tables share a number.
 * 10. A compaction skips a corrupt block only under a newer range tombstone.
 */
import { assert } from "../../base/assert.ts";
import { idKey } from "../../base/big-endian.ts";
import { inRange } from "../../base/bytes.ts";
import { allows } from "../../base/features.ts";
import { EVERYWHERE, type KeyRange } from "../../base/range.ts";
import * as tree from "../../base/tree.ts";
import type { DiskOperation } from "../disk.ts";
import { durableSequence } from "../log/state.ts";
import { withTree } from "../state.ts";
import type { StorageState } from "../state.ts";
import { tableFile } from "../table/file.ts";
import { optionsAt, withoutZstd } from "../table/compression.ts";
import { COLUMN_FAMILIES } from "../types.ts";
import type { StorageEffect } from "../types.ts";
import { tableBytesAt, type LsmConfig } from "../lsm/config.ts";
import { rateLimitOf } from "../lsm/compaction/debt.ts";
import { appendEdit, isRewriteDue, rewriteManifest } from "../lsm/manifest/manifest.ts";
import { isEmpty } from "../lsm/memtable/memtable.ts";
import { choiceEdit, nextEdit } from "../lsm/manifest/next-edit.ts";
import type { NextEdit } from "../lsm/manifest/next-edit.ts";
import { LAST } from "../lsm/compaction/tiering.ts";
import { nextCompaction } from "../lsm/compaction/picking.ts";
import { bordersOf, excisedRanges } from "../lsm/compaction/excise.ts";
import { planExtraction } from "../lsm/extraction.ts";
import { KEPT_FRACTION } from "../lsm/jobs/job.ts";
import { BOUNDARY_FRACTION } from "../lsm/jobs/output.ts";
import type { Extraction, TreeState, TreeWriting } from "../lsm/state.ts";
import type { ExtractJob, Job, JobCommon, JobFailure, TreeInput } from "../lsm/types.ts";
import { dataBytes, tableNumbered } from "../lsm/version.ts";
import { consults } from "../lsm/compaction/purge.ts";
import type { Merge } from "../lsm/compaction/choices.ts";
import { assertEdit, assertPicked } from "./invariants.ts";

/** The maximum number of files that one write deletes. */
const REMOVALS = 64;
/** Table numbers that a job reserves beyond what its input size requires. */
const SPARE_NUMBERS = 2;

/** Starts all work that is due. */
export function beginTreeWork(state: StorageState, effects: StorageEffect[]): StorageState {
  let next = beginFlush(state, effects);
  next = beginExtraction(next, effects);
  if (next.tree.writing !== undefined) return next;
  next = beginWrite(next, effects);
  return next.tree.writing === undefined ? beginCompaction(next, effects) : next;
}

function beginFlush(state: StorageState, effects: StorageEffect[]): StorageState {
  const { tree: now } = state;
  const layer = now.layers[now.layers.length - 1];
  if (layer === undefined || layer.type !== "memtable" || now.flush.type !== "idle") return state;
  if (now.stalled || isEmpty(layer.memtable)) return state;
  const { memtable } = layer;
  const { numbers: needed, ...cuts } = cutsOf(state, EVERYWHERE, memtable.bytes);
  // Each family has its own tables at the borders of snapshots.
  const numbers = needed + COLUMN_FAMILIES.length * (1 + cuts.exactCuts.length);
  const common = { ...commonOf(state, numbers), ...cuts };
  const { firstNumber } = common;
  return beginJob(state, { type: "flush", ...common, bytesPerSecond: 0, memtable }, effects, {
    flush: { type: "running", ticket: state.nextTicket, firstNumber, numbers },
  });
}

/** Where the output of a job ends its tables, and the numbers that so many bytes need. */
function cutsOf(
  { tree: now, config }: StorageState,
  { start, end }: KeyRange,
  bytes: number,
): Required<Pick<Job, "boundaries" | "exactCuts" | "numbers">> {
  const boundaries = now.boundaries.filter((key) => inRange(key, start, end));
  const exactCuts = bordersOf(excisedRanges(now)).filter((key) => inRange(key, start, end));
  const full = Math.ceil(bytes / config.lsm.tableBytes);
  const numbers = full + exactCuts.length + Math.min(boundaries.length, full / BOUNDARY_FRACTION);
  return { boundaries, exactCuts, numbers };
}

/** Starts the job of a build. The owner limits how many builds run at once. */
export function beginBuild(
  state: StorageState,
  { ticket, file, bytes, restore }: Extract<TreeInput, { readonly type: "build" }>,
  effects: StorageEffect[],
): StorageState {
  const lsm = lsmOf(state);
  const needed = Math.ceil((restore?.dataBytes ?? bytes) / lsm.tableBytes) + COLUMN_FAMILIES.length;
  // The two families of data files are written at once, each with half of the numbers.
  const numbers = restore === undefined ? needed : 2 * needed;
  const common = { ...commonOf(state, numbers), options: optionsAt(lsm, LAST), bytesPerSecond: 0 };
  const build = { ticket, job: state.nextTicket, file, firstNumber: common.firstNumber, numbers };
  return beginJob(
    state,
    { type: "build", ...common, file, bytes, ...(restore && { restore }) },
    effects,
    {
      builds: [...state.tree.builds, build],
    },
  );
}

/** One extraction runs at a time. The others wait in the order of their requests. */
function beginExtraction(state: StorageState, effects: StorageEffect[]): StorageState {
  const { extractions } = state.tree;
  if (extractions.length === 0) return state;
  if (extractions.some(({ job }) => job !== undefined && job.made === undefined)) return state;
  const next = extractions.find(({ job, layersBefore }) => job === undefined && layersBefore === 0);
  if (next === undefined) return state;
  const applyState = tree.get(state.tree.applyStates, idKey(next.region));
  if (applyState === undefined || applyState.applied === 0) {
    const failure = unknownRegion(next);
    effects.push({ type: "extract_failed", ticket: next.ticket, failure });
    const left = extractions.filter((other) => other !== next);
    return beginExtraction(withTree(state, { ...state.tree, extractions: left }), effects);
  }
  const lsm = lsmOf(state);
  const plan = planExtraction(state.tree.version, next, lsm.tableBytes);
  const { numbers, families, isUnwritten = false } = plan;
  const job: ExtractJob = {
    type: "extract",
    ...commonOf(state, numbers),
    ...plan,
    // Use the last level's compression, like most of the input, so that the copy is no larger.
    options: optionsAt(lsm, LAST),
    start: next.start,
    end: next.end,
  };
  const inputs = families
    .flatMap(({ runs, older = [] }) => [...runs, ...older].flat())
    .map(({ number }) => number);
  const { firstNumber } = job;
  const ticket = state.nextTicket;
  const running = {
    ...next,
    job: {
      ticket,
      applyState,
      inputs,
      firstNumber,
      numbers,
      unwritten: isUnwritten ? job : undefined,
      made: undefined,
    },
  };
  return beginJob(state, job, effects, {
    extractions: extractions.map((other) => (other === next ? running : other)),
  });
}

const unknownRegion = ({ region }: Extraction): JobFailure => ({
  reason: "missing",
  file: "",
  offset: 0,
  detail: `region ${region} has no flushed apply state`,
  damage: undefined,
});

/** Requires that no edit is in flight, which could invalidate the pick (invariant 6). */
function beginCompaction(state: StorageState, effects: StorageEffect[]): StorageState {
  const { tree: now, config } = state;
  const { compactions, damaged, pointers, isStoreIdle, version } = now;
  assert(now.writing === undefined, "a compaction is picked while no write is in flight");
  if (now.settled || now.stalled || compactions.length >= config.lsm.compactions) return state;
  const running = compactions.map(({ merge }) => merge);
  const picking = { version, pointers, running, damaged, isStoreIdle, config: lsmOf(state) };
  const { toPurge, maxMergeBytes } = now;
  const choice = nextCompaction({
    ...picking,
    toPurge,
    maxMergeBytes,
    excised: excisedRanges(now),
  });
  if (choice === undefined) {
    const lacksSpace = maxMergeBytes < Infinity && nextCompaction(picking) !== undefined;
    const isStuck = damaged.size > 0 && running.length === 0 && !lacksSpace;
    const blockedDebt = isStuck ? now.debt : now.blockedDebt;
    return withTree(state, { ...now, settled: true, lacksSpace, blockedDebt });
  }
  if (choice.type !== "merge") return writeEdit(state, choiceEdit(now, choice), effects);
  return beginCompaction(beginMerge(state, choice, effects), effects);
}

function beginMerge(state: StorageState, merge: Merge, effects: StorageEffect[]): StorageState {
  const { tree: now, config, nextTicket: ticket } = state;
  const { cf, runs, fromLevel, toLevel, bottom, covered, cuts, hull } = merge;
  assertPicked(now, merge);
  const inputs = runs.flat();
  const bytes = dataBytes(inputs);
  const { numbers: needed, boundaries, exactCuts } = cutsOf(state, hull, bytes);
  // Each table that is kept may end one that is written.
  const kept = Math.min(inputs.length, Math.floor(bytes / config.lsm.tableBytes / KEPT_FRACTION));
  const numbers = needed + cuts.length + kept + SPARE_NUMBERS;
  const common = commonOf(state, numbers);
  const filter = now.filters[cf];
  const job: Job = {
    type: "compaction",
    ...common,
    options: optionsAt(lsmOf(state), toLevel),
    bytesPerSecond: rateLimitOf(now.debt, config.lsm),
    cf,
    runs,
    fromLevel,
    toLevel,
    bottom,
    cuts,
    boundaries,
    exactCuts,
    covered,
    filter,
    purge: merge.purge,
  };
  const { firstNumber } = common;
  const made = { version: now.version, firstNumber, numbers, result: undefined };
  const running = { ticket, merge, ...made, hasChangedRanges: false, isExcised: false };
  return beginJob(state, job, effects, {
    compactions: [...now.compactions, running],
    // Unmarked now, so that a purge that fails does not block the others.
    toPurge: now.toPurge.filter(
      (table) => !merge.leaving.some((one) => one.number === table.number),
    ),
    lacksSpace: now.lacksSpace && merge.purge !== undefined,
  });
}

/** The settings for new tables. */
function lsmOf({ config: { lsm }, log, tree: { version } }: StorageState): LsmConfig {
  const codecs = allows(log.level, "zstd_tables") ? lsm.codecs : withoutZstd(lsm.codecs);
  let bytes = 0;
  for (const cf of COLUMN_FAMILIES) for (const level of version.sums[cf]) bytes += level.dataBytes;
  return { ...lsm, codecs, tableBytes: tableBytesAt(lsm, bytes) };
}

/** The fields that all jobs share. The job gets the next `numbers` table numbers. */
function commonOf(
  state: StorageState,
  numbers: number,
): Omit<JobCommon, "boundaries" | "exactCuts"> {
  const { config, tree: now } = state;
  const lsm = lsmOf(state);
  return {
    firstNumber: now.nextNumber,
    numbers,
    options: optionsAt(lsm, 0),
    tableBytes: lsm.tableBytes,
    sliceBytes: config.sliceBytes,
    bytesPerSecond: config.lsm.bytesPerSecond,
    summarizes: true,
  };
}

function beginJob(
  state: StorageState,
  job: Job,
  effects: StorageEffect[],
  changes: Partial<TreeState>,
): StorageState {
  const ticket = state.nextTicket;
  assert(job.firstNumber === state.tree.nextNumber, "a job gets unused table numbers");
  effects.push({ type: "job", ticket, job });
  const nextNumber = state.tree.nextNumber + job.numbers;
  return withTree(state, { ...state.tree, ...changes, nextNumber }, ticket);
}

/** Deletions go first, because they free space. Then come edits, and then received files. */
function beginWrite(state: StorageState, effects: StorageEffect[]): StorageState {
  const { tree: now, nextTicket: ticket } = state;
  const numbers = removable(now);
  if (numbers.length > 0) {
    for (const number of numbers) effects.push({ type: "removed", number });
    const isListed = (number: number): boolean => tableNumbered(now.version, number) !== undefined;
    assert(!numbers.some(isListed), "the manifest lists no table that is deleted");
    const operations = numbers.map(
      (number) => ({ type: "remove", file: tableFile(number) }) as const,
    );
    return beginLane(state, { type: "removal", ticket, numbers }, operations, effects);
  }
  const again = now.undeleted.find(({ isDue }) => isDue);
  if (again !== undefined) {
    const rest = withTree(state, {
      ...now,
      undeleted: now.undeleted.filter((one) => one !== again),
    });
    return beginLane(
      rest,
      { type: "removal", ticket, numbers: [] },
      [{ type: "remove", file: again.file }],
      effects,
    );
  }
  const due = now.stalled ? undefined : nextEdit(state);
  if (due !== undefined) return writeEdit(state, due, effects);
  const request = now.files[0];
  if (request === undefined) return state;
  const { operations } = request;
  return beginLane(state, { type: "files", ticket, request }, operations, effects);
}

/** Up to `REMOVALS` obsolete tables that no job or pinned snapshot reads. */
function removable(now: TreeState): readonly number[] {
  const { obsolete, compactions, extractions, builds } = now;
  if (obsolete.length === 0) return obsolete;
  const pinned = now.pinned.filter((pin) => !pin.isOf(now));
  const isRead = (number: number): boolean =>
    extractions.some(({ job }) => job?.inputs.includes(number) === true) ||
    builds.some(({ file }) => file === number) ||
    compactions.some(({ merge, version }) => merge.purge && consults(version, merge, number)) ||
    compactions.some(({ merge }) => merge.leaving.some((table) => table.number === number));
  const free: number[] = [];
  for (const number of obsolete) {
    if (free.length === REMOVALS) break;
    if (!pinned.some((pin) => pin.has(number)) && !isRead(number)) free.push(number);
  }
  return free;
}

function writeEdit(
  state: StorageState,
  { edit, purpose }: NextEdit,
  effects: StorageEffect[],
): StorageState {
  const { tree: now, config, identity, log, wire, nextTicket: ticket } = state;
  assert(identity !== undefined, "tables are written only after the store has an identity");
  assert(edit.batch <= durableSequence(log), "an edit is written after its log batch is durable");
  assertEdit(now, edit, purpose);
  const before = now.manifest;
  const rewrites =
    before === undefined ||
    (before.torn && config.isEncrypted === true) ||
    (before.size >= now.rewriteBytes && isRewriteDue(before, config.lsm.manifestBytes));
  const { operations, manifest } = rewrites
    ? rewriteManifest(before, now, edit, identity, log.chain, wire)
    : appendEdit(before, edit, wire);
  const writing: TreeWriting = { type: "edit", ticket, edit, manifest, rewrites, purpose };
  return beginLane(state, writing, operations, effects);
}

function beginLane(
  state: StorageState,
  writing: TreeWriting,
  operations: readonly DiskOperation[],
  effects: StorageEffect[],
): StorageState {
  assert(state.tree.writing === undefined, "the table lane has one write in flight");
  effects.push({ type: "write", lane: "table", ticket: writing.ticket, operations });
  return withTree(state, { ...state.tree, writing }, writing.ticket);
}
