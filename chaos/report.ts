/** The text that tells what has happened in one run. */
import type { Acted } from "./faults/injection.ts";
import { type Kind, KINDS } from "./faults/kinds.ts";
import { shortened, withoutPrefixes } from "./faults/prefixes.ts";
import type { FailedTest } from "./processes/failed-tests.ts";
import { lastLines } from "./processes/output.ts";
import type { Progress, Result, Stall } from "./run.ts";

/** So many failed tests are named, and so many of them with their messages. */
const MAX_NAMED_TESTS = 100;
const MAX_EXPLAINED_TESTS = 10;
/** After the failed tests, the end of the output only has to show how the runner ended. */
const LAST_LINES_AFTER_TESTS = 5;
/**
 * A program is active if it has done something in this time, or in the last third of its timeout.
 */
const RECENT_MS = 10_000;

export const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;
export const counted = (count: number, noun: string): string =>
  `${count} ${noun}${count === 1 ? "" : "s"}`;

/** Such as `hold 4, split 1`. */
export const describeCounts = (counts: ReadonlyMap<Kind, number>): string =>
  KINDS.filter((kind) => counts.has(kind))
    .map((kind) => `${kind} ${counts.get(kind)}`)
    .join(", ") || "no faults";

const startOf = ({ atMs, fault, request }: Acted): string =>
  `${seconds(atMs).padStart(8)}  ${fault.kind} at ${request}`;

export const describeStart = (acted: Acted): string => shortened(startOf(acted));

/** The short form leaves room for other runs on the same line. */
export function describeProgress(name: string, progress: Progress, isShort: boolean): string {
  const { stage, ms, requests, faults } = progress;
  const time = `${Math.floor(ms / 1000)} s`;
  if (isShort) return `${name}: ${time}`;
  return `${name}: ${stage}, ${time}, ${counted(requests, "request")}, ${counted(faults, "fault")}`;
}

export function headline(name: string, result: Result): string {
  const { failure, counts, ms, wasUnused, hasTidb } = result;
  const verdict = wasUnused ? "NOT TESTED" : failure === undefined ? "passed" : "FAILED";
  const nothing = hasTidb ? "no statement reached a table" : "no request reached a store";
  const faults = wasUnused ? nothing : describeCounts(counts);
  const why = failure === undefined ? "" : `: the ${failure.step} ${failure.problem}`;
  return `${name}: ${verdict} in ${seconds(ms)} (${faults})${why}`;
}

/**
 * The sections that follow a headline, each after an empty line. An earlier report has explained
 * the `known` tests.
 */
export function explanation(
  result: Result,
  includesOutput: boolean,
  known?: ReadonlySet<string>,
): string {
  const { failure, wasUnused, outputs, counts, last, others, anomaly, defects } = result;
  const step = failure?.step ?? (wasUnused ? "program" : undefined);
  const tests = failure?.tests ?? [];
  const end = includesOutput && step !== undefined ? lastLines(outputs.get(step)) : [];
  const output = tests.length > 0 ? end.slice(-LAST_LINES_AFTER_TESTS) : end;
  const faults = last.map((one) => ({ text: `${startOf(one)}: ${one.effect()}`, keys: one.keys }));
  const total = [...counts.values()].reduce((sum, count) => sum + count, 0);
  const heading = total > last.length ? `The last ${last.length} of ${total} faults:` : "Faults:";
  const sections = [
    describeTests(tests, known),
    failure?.stall === undefined ? [] : describeStall(failure.stall),
    output.length === 0 ? [] : ["Its last output:", ...output.map((line) => `  ${line}`)],
    total === 0 ? [] : [heading, ...withoutPrefixes(faults)],
    total === 0 || others.length === 0 ? [] : ["Other commits without an answer:", ...others],
    anomaly,
    defects,
  ];
  return sections
    .map((section) => (section.length > 0 ? `\n\n${section.join("\n")}` : ""))
    .join("");
}

function describeTests(
  tests: readonly FailedTest[],
  known?: ReadonlySet<string>,
): readonly string[] {
  if (tests.length === 0) return [];
  const isKnown = ({ name }: FailedTest): boolean => known?.has(name) === true;
  const sorted = tests.toSorted((a, b) => Number(isKnown(a)) - Number(isKnown(b)));
  const lines = sorted.slice(0, MAX_NAMED_TESTS).flatMap((test, i) => {
    const message = i < MAX_EXPLAINED_TESTS && !isKnown(test) ? test.message : [];
    return [`  ${test.name}`, ...message.map((line) => `      ${line}`)];
  });
  const others = tests.length - MAX_NAMED_TESTS;
  return ["Failed tests:", ...lines, ...(others > 0 ? [`  and ${others} more`] : [])];
}

/** Whether a step that its timeout has ended was slow, or hung. */
export function describeStall({ timeoutMs, requests, outputMs }: Stall): readonly string[] {
  const isRecent = (ms: number): boolean => ms <= Math.min(RECENT_MS, timeoutMs / 3);
  const last = (what: string, ms: number): readonly string[] =>
    ms === Infinity ? [] : [`  Its last ${what} came ${seconds(ms)} before the end.`];
  const output = last("output", outputMs);
  if (requests === undefined)
    return [
      "Its requests were not watched, so it is unknown whether it was making progress.",
      ...output,
    ];
  const { writeMs, readMs, failureMs } = requests;
  const verdicts = [
    [writeMs, "It was still making progress, so it may only need a longer --timeout."],
    [readMs, "It was still reading, but not writing. It may be slow, or wait for a change."],
    [failureMs, "It was making no progress: its requests kept failing."],
    [
      0,
      "It was making no progress at the stores: it had stopped calling them, or waited for an answer.",
    ],
  ] as const;
  return [
    verdicts.find(([ms]) => isRecent(ms))![1],
    ...last("successful write", writeMs),
    ...last("successful read", readMs),
    ...last("failed request", failureMs),
    ...output,
  ];
}
