/**
 * Prints what a passing property never reached, if the test has no `Coverage` of its own.
 * fast-check tells only a plugin that a property has ended. Without one, the line comes at exit.
 */
import { addRun, Coverage, sparedLinesOf, summaryOf } from "./coverage.ts";
import type { Reached } from "../sim/frontends/proptest/calls/reached.ts";

/** One call of `arbitraryScenario`. */
export interface Source {
  readonly line: string | undefined;
}

/** A scenario is known by its list of faults, which stays the same when a test spreads it. */
export const sources: WeakMap<object, Source> = new WeakMap();

/** The most recently used is last. A property that has failed has no coverage to report. */
const pending = new Map<Source, Coverage | "failed">();
const MAX_PENDING = 1000;

export function noteRun(faults: unknown, reached: Reached | "failed"): void {
  const source = Array.isArray(faults) ? sources.get(faults) : undefined;
  if (source === undefined) return;
  if (pending.size === 0) process.off("exit", reportAll).on("exit", reportAll);
  const coverage = pending.get(source) ?? new Coverage();
  pending.delete(source);
  if (pending.size === MAX_PENDING) reportAll();
  pending.set(source, reached === "failed" ? reached : coverage);
  if (reached !== "failed" && coverage !== "failed") addRun(coverage, reached);
}

/** Reports on the property that has run last, unless it has failed, and returns it. */
export function reportLast(hasFailed: boolean): Source | undefined {
  const source = [...pending.keys()].at(-1);
  if (source === undefined) return undefined;
  if (hasFailed) pending.delete(source);
  else report(source);
  return source;
}

function reportAll(): void {
  for (const source of pending.keys()) report(source);
}

function report(source: Source): void {
  const coverage = pending.get(source);
  pending.delete(source);
  if (!(coverage instanceof Coverage)) return;
  const lines = sparedLinesOf(coverage).map((line) => `  ${line}\n`);
  if (coverage.missing.length + lines.length === 0) return;
  const place = source.line === undefined ? "" : ` (${source.line})`;
  process.stderr.write(`rutile/sim: ${summaryOf(coverage)}${place}\n${lines.join("")}`);
}
