/** Handles completed and failed jobs. */
import { assert, fail } from "../../base/assert.ts";
import type { Ticket } from "../../base/ids.ts";
import type { StorageEffect } from "../types.ts";
import { isOutputOf } from "./jobs/job.ts";
import type { Build, Extraction, TreeState } from "./state.ts";
import type { JobFailure, JobResult } from "./types.ts";
import { isCovered } from "./exposure.ts";

/** The job with this ticket has finished, and its tables are durable. */
export function onJobDone(
  tree: TreeState,
  ticket: Ticket,
  result: JobResult,
  effects: StorageEffect[],
): TreeState {
  const { flush, compactions, extractions } = tree;
  if (flush.type === "running" && flush.ticket === ticket) {
    for (const { number } of result.tables)
      assert(isOutputOf(flush, number), "a flush uses only the numbers that it has reserved");
    return { ...tree, flush: { type: "ready", tables: result.tables } };
  }
  if (compactions.some((running) => running.ticket === ticket)) {
    return {
      ...tree,
      compactions: compactions.map((running) =>
        running.ticket === ticket ? { ...running, result } : running,
      ),
    };
  }
  const build = tree.builds.find(({ job }) => job === ticket);
  if (build !== undefined) return endBuild(tree, build, result, effects);
  const extraction = extractionOf(tree, ticket);
  const { job } = extraction;
  const source = job.unwritten;
  assert(job.made === undefined, "an extraction finishes once");
  const numbers = result.tables.map(({ number }) => number);
  const made = source === undefined ? numbers.filter((number) => isOutputOf(job, number)) : [];
  const inputs = job.inputs.filter((number) => source !== undefined || numbers.includes(number));
  if (extraction.released) {
    return without(tree, extraction, made);
  }
  effects.push({
    type: "extracted",
    ticket: extraction.ticket,
    applyState: job.applyState,
    tables: result.tables,
    ...(source && { source }),
  });
  const done = { ...extraction, job: { ...job, made, inputs } };
  return {
    ...tree,
    extractions: extractions.map((other) => (other.ticket === extraction.ticket ? done : other)),
  };
}

/**
 * The job with this ticket has failed, and its output is deleted. A flush or compaction is tried
 * again after `retry` or `freeze`, or, after corruption, once that is covered or has passed.
 */
export function onJobFailed(
  tree: TreeState,
  ticket: Ticket,
  failure: JobFailure,
  effects: StorageEffect[],
): TreeState {
  const { flush, compactions } = tree;
  const { reason, file, damage } = failure;
  if (flush.type === "running" && flush.ticket === ticket) {
    effects.push({ type: "stalled", reason, file });
    const obsolete = [...tree.obsolete, ...numbersOf(flush)];
    return { ...tree, flush: { type: "idle" }, stalled: true, obsolete };
  }
  const compaction = compactions.find((running) => running.ticket === ticket);
  if (compaction !== undefined) {
    assert(compaction.result === undefined, "a finished compaction does not fail");
    const left = {
      ...tree,
      compactions: compactions.filter((running) => running !== compaction),
      obsolete: [...tree.obsolete, ...numbersOf(compaction)],
      settled: false,
    };
    if (damage !== undefined) {
      effects.push({ type: "damaged", damage });
      if (compaction.hasChangedRanges && isCovered(tree.version, damage)) return left;
      return { ...left, damaged: new Map(tree.damaged).set(damage.table, damage) };
    }
    effects.push({ type: "stalled", reason, file });
    return { ...left, stalled: true };
  }
  const build = tree.builds.find(({ job }) => job === ticket);
  if (build !== undefined) {
    return endBuild(
      { ...tree, obsolete: [...tree.obsolete, ...numbersOf(build)] },
      build,
      { tables: [] },
      effects,
    );
  }
  const extraction = extractionOf(tree, ticket);
  if (!extraction.released) {
    effects.push({ type: "extract_failed", ticket: extraction.ticket, failure });
  }
  return without(tree, extraction, numbersOf(extraction.job));
}

function endBuild(
  tree: TreeState,
  build: Build,
  { tables, restored }: Pick<JobResult, "tables" | "restored">,
  effects: StorageEffect[],
): TreeState {
  effects.push({ type: "built", ticket: build.ticket, tables, ...(restored && { restored }) });
  return { ...tree, builds: tree.builds.filter((other) => other !== build) };
}

/** The numbers that a job may have used. */
const numbersOf = (job: {
  readonly firstNumber: number;
  readonly numbers: number;
}): readonly number[] => Array.from({ length: job.numbers }, (_, i) => job.firstNumber + i);

function extractionOf(
  { extractions }: TreeState,
  ticket: Ticket,
): Extraction & { readonly job: NonNullable<Extraction["job"]> } {
  for (const extraction of extractions) {
    const { job } = extraction;
    if (job?.ticket === ticket) return { ...extraction, job };
  }
  return fail(`no job has ticket ${ticket}`);
}

const without = (
  tree: TreeState,
  { ticket }: Extraction,
  numbers: readonly number[],
): TreeState => ({
  ...tree,
  extractions: tree.extractions.filter((other) => other.ticket !== ticket),
  obsolete: [...tree.obsolete, ...numbers],
});
