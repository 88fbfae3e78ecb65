/** The text that tells what has happened in a run. */
import { printableLines } from "../runtime/printable.ts";
import type { Acted } from "./faults/injector.ts";
import { type Kind, KINDS } from "./faults/kinds.ts";
import type { Result } from "./run.ts";

const MAX_OUTPUT_LINES = 30;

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

export function headline(name: string, { failure, counts, ms, wasUnused }: Result): string {
  const verdict = failure === undefined ? "passed" : "FAILED";
  const faults = wasUnused ? "no request reached a store" : describeCounts(counts);
  const why = failure === undefined ? "" : `: the ${failure.step} ${failure.problem}`;
  return `${name}: ${verdict} in ${seconds(ms)} (${faults})${why}`;
}

export function explanation({ failure, counts, last, others, anomaly }: Result): string {
  const output = printableLines(failure?.output ?? "").trimEnd();
  const lines = output.split("\n").map((line) => `  ${line}`);
  const total = [...counts.values()].reduce((sum, count) => sum + count, 0);
  const heading = total > last.length ? `The last ${last.length} of ${total} faults:` : "Faults:";
  const sections = [
    output === "" ? [] : ["Its last output:", ...lines.slice(-MAX_OUTPUT_LINES)],
    total === 0 ? [] : [heading, ...last.map((one) => `${describeStart(one)}: ${one.effect()}`)],
    total === 0 || others.length === 0 ? [] : ["Other commits without an answer:", ...others],
    anomaly,
  ];
  return sections
    .map((section) => (section.length > 0 ? `\n\n${section.join("\n")}` : ""))
    .join("");
}
