/** The text that tells what has happened in one run. */
import type { Acted } from "./faults/injection.ts";
import { type Kind, KINDS } from "./faults/kinds.ts";
import { lastLines } from "./processes/output.ts";
import type { Progress, Result } from "./run.ts";

export const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;
export const counted = (count: number, noun: string): string =>
  `${count} ${noun}${count === 1 ? "" : "s"}`;

/** Such as `hold 4, split 1`. */
export const describeCounts = (counts: ReadonlyMap<Kind, number>): string =>
  KINDS.filter((kind) => counts.has(kind))
    .map((kind) => `${kind} ${counts.get(kind)}`)
    .join(", ") || "no faults";

export const describeStart = ({ atMs, fault, request }: Acted): string =>
  `${seconds(atMs).padStart(8)}  ${fault.kind} at ${request}`;

/** The short form leaves room for other runs on the same line. */
export function describeProgress(name: string, progress: Progress, isShort: boolean): string {
  const { stage, ms, requests, faults } = progress;
  const time = `${Math.floor(ms / 1000)} s`;
  if (isShort) return `${name}: ${time}`;
  return `${name}: ${stage}, ${time}, ${counted(requests, "request")}, ${counted(faults, "fault")}`;
}

export function headline(name: string, { failure, counts, ms, wasUnused }: Result): string {
  const verdict = wasUnused ? "NOT TESTED" : failure === undefined ? "passed" : "FAILED";
  const faults = wasUnused ? "no request reached a store" : describeCounts(counts);
  const why = failure === undefined ? "" : `: the ${failure.step} ${failure.problem}`;
  return `${name}: ${verdict} in ${seconds(ms)} (${faults})${why}`;
}

/** The sections that follow a headline, each after an empty line. */
export function explanation(result: Result, includesOutput: boolean): string {
  const { failure, wasUnused, outputs, counts, last, others, anomaly, defects } = result;
  const step = failure?.step ?? (wasUnused ? "program" : undefined);
  const output = includesOutput && step !== undefined ? lastLines(outputs.get(step)) : [];
  const total = [...counts.values()].reduce((sum, count) => sum + count, 0);
  const heading = total > last.length ? `The last ${last.length} of ${total} faults:` : "Faults:";
  const sections = [
    output.length === 0 ? [] : ["Its last output:", ...output.map((line) => `  ${line}`)],
    total === 0 ? [] : [heading, ...last.map((one) => `${describeStart(one)}: ${one.effect()}`)],
    total === 0 || others.length === 0 ? [] : ["Other commits without an answer:", ...others],
    anomaly,
    defects,
  ];
  return sections
    .map((section) => (section.length > 0 ? `\n\n${section.join("\n")}` : ""))
    .join("");
}
