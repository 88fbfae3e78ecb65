/** Merges a program's activities into the log of its run. Each stands where it has ended. */
import { formatLine, type Line, seconds, sinceOrigin } from "../../sim/base/trace/trace.ts";
import { transactionAuthors } from "../../sim/checkers/authors.ts";
import { faultSources } from "../../sim/frontends/proptest/calls/process-faults.ts";
import { commitLines } from "../../sim/frontends/proptest/story.ts";
import type { World } from "../../sim/kernel/world.ts";
import { type CallStack, sourceOf } from "../callers.ts";
import { type Activity, isWrite } from "./activity.ts";
import type { Concern } from "./concern.ts";
import { describeSteps } from "./steps.ts";
import type { Versions } from "./versions.ts";

export interface Entry {
  readonly line: string;
  /** The same before it was formatted. */
  readonly logged: Line;
  readonly activity?: Activity;
  /** For a fault at a request, where the program has made the call. */
  readonly stack?: CallStack | undefined;
  /** Set if the run's own log has no line for the activity. */
  readonly isAdded?: boolean;
  /** Set if the program has not learned the outcome of a commit. */
  readonly isUncertain?: boolean;
}

/** A little more than the columns of the time and the topic. */
const INDENT = " ".repeat(23);

/** The commits of the `hidden` activities are left out. */
export function entriesOf(
  world: World,
  lines: readonly Line[],
  activities: readonly Activity[],
  hidden: readonly Activity[],
): readonly Entry[] {
  const textOf = (line: Line): string => formatLine(sinceOrigin(line, world.trace.originUs));
  const hiddenLines = new Set(
    hidden.flatMap(({ startTimestamps }) =>
      startTimestamps.map((ts) => commitLines(world).get(ts)),
    ),
  );
  const atLine = new Map<Line, Entry>();
  const before = new Map<number, Entry[]>();
  for (const activity of activities.toSorted((a, b) => a.last.order - b.last.order)) {
    const { startTimestamps, process, last, state } = activity;
    const startTs = startTimestamps.find((one) => commitLines(world).has(one));
    if (startTs !== undefined) {
      const line = commitLines(world).get(startTs)!;
      const isUncertain = transactionAuthors(world).get(startTs)?.reported.type === "nothing";
      atLine.set(line, { line: textOf(line), logged: line, activity, isUncertain });
      continue;
    }
    const text = `${process}: ${headOf(activity)}`;
    const logged: Line = { timeUs: last.timeUs, topic: "client", text };
    const entry = {
      line: textOf(logged),
      logged,
      activity,
      isAdded: true,
      isUncertain: state === "committing",
    };
    before.getOrInsertComputed(Math.min(last.lines, lines.length), () => []).push(entry);
  }
  const merged = lines.flatMap((line, index) => [
    ...(before.get(index) ?? []),
    ...(hiddenLines.has(line)
      ? []
      : [
          atLine.get(line) ?? {
            line: textOf(line),
            logged: line,
            stack: faultSources(world).get(line),
          },
        ]),
  ]);
  return [...merged, ...(before.get(lines.length) ?? [])];
}

/** The entry as one line of a timeline's log, with its details below its text. */
export function loggedWithDetails(entry: Entry, versions: Versions): Line {
  const details = linesOf(entry, versions)
    .slice(1)
    .map((line) => line.slice(INDENT.length));
  return { ...entry.logged, text: [entry.logged.text, ...details].join("\n") };
}

function headOf(activity: Activity): string {
  const { kind, state, steps } = activity;
  if ("failedIn" in activity) return "call fails";
  if (kind === "call") return "call outside a transaction";
  if (kind !== "transaction") return kind;
  if (state === "open") return "transaction that never reaches its commit";
  if (state === "committing") return "commit begins, and never returns";
  if (state === "rolled back") return "transaction is rolled back";
  return steps.some(({ step }) => isWrite(step)) ? "commit is refused" : "read-only transaction";
}

function relationsOf(activity: Activity, versions: Versions): string[] {
  const { repeats, within } = activity;
  const name = versions.nameOf(activity);
  // An attempt that has not read or written is not in the log.
  if (repeats !== undefined && versions.has(repeats))
    return [`${name} repeats ${versions.nameOf(repeats)}: the client has run the same call again`];
  if (within !== undefined && versions.has(within))
    return [`${name} reads on the client, in the function of ${versions.nameOf(within)}`];
  return [];
}

/** The entry's line, and below it the source, the steps and the true outcome of its activity. */
export function linesOf(
  { line, activity, isUncertain, stack: struck }: Entry,
  versions: Versions,
  concern?: Concern,
): string[] {
  if (activity === undefined) {
    const source = struck && sourceOf(struck);
    return source === undefined ? [line] : [line, `${INDENT}in ${source}`];
  }
  const { begunUs, isolation, stack } = activity;
  const [name, source] = [versions.nameOf(activity), stack && sourceOf(stack)];
  const level = isolation === undefined ? "" : ` (${isolation} isolation)`;
  const details = [
    `${name}${level} began at ${seconds(begunUs - versions.originUs)}${source === undefined ? "" : ` in ${source}`}`,
    ...relationsOf(activity, versions),
    ...describeSteps(activity, versions, concern),
  ];
  if (isUncertain === true) {
    if (versions.commitTsOf(activity) !== undefined) details.push(`in fact, ${name} has committed`);
    else if (!versions.hasLocks(activity)) details.push(`in fact, ${name} has not committed`);
  }
  return [line, ...details.map((detail) => INDENT + detail)];
}
