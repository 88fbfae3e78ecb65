/** Chooses the entries of a log that an error's message shows. */
import { ensure } from "../../../sim/base/collections.ts";
import { isUndetermined, shortenSeries } from "../../../sim/frontends/simulation/story.ts";
import type { Activity } from "./activity.ts";
import { type Entry, linesOf } from "./entries.ts";
import { describeSteps } from "./steps.ts";
import type { Versions } from "./versions.ts";

/** The entries that a message has room for, and the further room for those that are no commits. */
const ROOM = 40;
const ADDED_ROOM = 20;
/** So many uncertain commits, and so many faults of processes, are shown however early they are. */
const EARLY = 5;

const PROCESS_FAULT = /^ *\S+ +(?:fault .*?\b(process \d+)|client +(process \d+) is killed$)/;
/** PD logs this whenever the simulator skips idle time. A fault of a clock has its own line. */
const SKIPPED_TIME = /^ *\S+ +node +pd \d+: timestamps have followed /;

const textOf = ({ line }: Entry): string => line.replace(/^ *\S+/, "");
const timeOf = ({ line }: Entry): string => /\S+/.exec(line)![0];

/** The last entries, after the earlier ones that are `named` in the message or often matter. */
export function excerptOf(
  whole: readonly Entry[],
  named: ReadonlySet<Activity>,
  versions: Versions,
): string {
  const isNamed = ({ activity }: Entry): boolean => activity !== undefined && named.has(activity);
  const repeats = repeatsOf(whole, isNamed, versions);
  const distinct = [...repeats.keys()].filter(({ line }) => !SKIPPED_TIME.test(line));
  const pinned = new Set([
    ...distinct.filter(isNamed),
    ...distinct.filter((one) => one.isUncertain ?? isUndetermined(one.line)).slice(-EARLY),
    ...aroundFaults(distinct),
  ]);
  const room = ROOM + Math.min(ADDED_ROOM, distinct.filter((one) => one.isAdded === true).length);
  const entries: readonly Entry[] = shortenSeries(distinct, room, (one) => pinned.has(one));
  const show = (entry: Entry): string[] => {
    const [line, ...details] = linesOf(entry, versions);
    const others = repeats.get(entry) ?? [];
    if (others.length === 0) return [line!, ...details];
    const until = processOf(entry) === undefined ? "" : ` until ${timeOf(others.at(-1)!)}`;
    return [`${line} (${others.length + 1} times${until})`, ...details];
  };
  const last = entries.slice(-room);
  if (last.length === entries.length) return last.flatMap(show).join("\n");
  // An entry that stands for a series is not in the whole log, but the one after it is.
  const first = whole.indexOf(last.find((one) => repeats.has(one))!);
  const early = entries.slice(0, -room).filter((one) => pinned.has(one));
  const gap = `(${first} lines before these are in the error's \`story\`)`;
  return [...early.flatMap(show), gap, ...last.flatMap(show)].join("\n");
}

/** The last faults of processes, each with the activities of its process before and after it. */
function aroundFaults(entries: readonly Entry[]): readonly Entry[] {
  const faults = entries.filter(({ line }) => PROCESS_FAULT.test(line)).slice(-EARLY);
  return faults.flatMap((fault) => {
    const [, struck, killed] = PROCESS_FAULT.exec(fault.line)!;
    const own = entries.filter(
      (one) => one === fault || one.activity?.process === (struck ?? killed),
    );
    const at = own.indexOf(fault);
    return own.slice(Math.max(0, at - 1), at + 2);
  });
}

/** The process of an activity or of an unanswered call. */
const processOf = ({ line, activity }: Entry): string | undefined =>
  activity?.process ?? /(process \d+): no answer from /.exec(line)?.[1];

/**
 * Maps each entry to its repetitions. Until its next write, a process repeats an unanswered call,
 * or a read that has the same result as the last time. Other lines must be adjacent.
 */
function repeatsOf(
  entries: readonly Entry[],
  isNamed: (entry: Entry) => boolean,
  versions: Versions,
): Map<Entry, Entry[]> {
  const repeats = new Map<Entry, Entry[]>();
  const recent = new Map<string | undefined, Map<string, { entry: Entry; result: string }>>();
  for (const entry of entries) {
    const { activity } = entry;
    const process = processOf(entry);
    const known = ensure(recent, process, () => new Map());
    const reads = entry.isAdded === true ? readsOf(activity!) : undefined;
    const request = textOf(entry) + (reads ?? "");
    const result = reads === undefined ? "" : describeSteps(activity!, versions).join("\n");
    const last = known.get(request);
    if (process !== undefined) recent.delete(undefined);
    if (last?.result === result && !isNamed(entry)) {
      repeats.get(last.entry)!.push(entry);
      continue;
    }
    repeats.set(entry, []);
    const writes = activity !== undefined && reads === undefined;
    if (process === undefined || writes) known.clear();
    if (!writes) known.set(request, { entry, result });
  }
  return repeats;
}

/** The keys that an activity has asked for, or undefined if it has done more than read. */
function readsOf({ steps }: Activity): string | undefined {
  const keys = steps.map(({ step }) => {
    if (step.type === "scan") return step.range;
    return step.type === "get" ? step.key : undefined;
  });
  return keys.includes(undefined) ? undefined : JSON.stringify(keys);
}
