/** Folds the polls and other repetitions in a log. */
import { keyFromBytes } from "../../engine/base/bytes.ts";
import type { KeyRange } from "../../engine/base/range.ts";
import { sourceOf } from "../callers.ts";
import type { Activity } from "./activity.ts";
import type { Entry } from "./entries.ts";
import { rangeText } from "./text.ts";

const textOf = ({ line }: Entry): string => line.replace(/^ *\S+/, "");

/** The process of an activity or of an unanswered call. */
export const processOf = ({ line, activity }: Entry): string | undefined =>
  activity?.process ?? /(process \d+|client\d+|checker): no answer from /.exec(line)?.[1];

/**
 * Maps each entry to its repetitions. Until its next write, a process repeats an unanswered call,
 * or a read that has the same result as the last time. Other lines must be adjacent.
 */
export function repeatsOf(
  entries: readonly Entry[],
  isNamed: (entry: Entry) => boolean,
): Map<Entry, Entry[]> {
  const repeats = new Map<Entry, Entry[]>();
  const recent = new Map<string | undefined, Map<string, { entry: Entry; result: string }>>();
  for (const entry of entries) {
    const { activity } = entry;
    const process = processOf(entry);
    const known = recent.getOrInsertComputed(process, () => new Map());
    const reads = activity && readsOf(activity);
    const request = textOf(entry) + (reads ?? "");
    const result = reads === undefined ? "" : resultOf(activity!);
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

/** Fewer similar faults than this keep their own lines. */
const MIN_SIMILAR = 8;

/**
 * Folds the faults between two activities that differ only in their amounts, as those of clocks do
 * while a run hangs. Maps each remaining entry to the earlier faults that it stands for.
 */
export function similarFaultsOf(entries: readonly Entry[]): Map<Entry, Entry[]> {
  const groups = new Map<string, Entry[]>();
  let activities = 0;
  for (const entry of entries) {
    if (entry.activity !== undefined) activities += 1;
    const kind = kindOf(textOf(entry));
    if (kind !== undefined)
      groups.getOrInsertComputed(`${activities} ${kind}`, () => []).push(entry);
  }
  const remaining = new Map(entries.map((entry): [Entry, Entry[]] => [entry, []]));
  for (const group of groups.values()) {
    if (group.length < MIN_SIMILAR) continue;
    remaining.set(group.pop()!, group);
    for (const earlier of group) remaining.delete(earlier);
  }
  return remaining;
}

/** A program does not read the clocks of servers, so all lines about those are of one kind. */
function kindOf(text: string): string | undefined {
  if (/^ +(?:fault .*clocks? of (?:pd|store) |node .*timestamps differ from the clock)/.test(text))
    return "clocks of servers";
  if (!/^ +fault /.test(text)) return undefined;
  return text.replaceAll(/-?[\d.]+(?: ?m?s\b| %)|\b(?:fast|slow) by/g, "");
}

const resultOf = ({ steps }: Activity): string =>
  steps
    .flatMap(({ step }) =>
      step.type === "scan" ? [...step.pairs].flat() : "value" in step ? [step.value] : [],
    )
    .map((value) => (typeof value === "object" ? keyFromBytes(value.bytes) : value))
    .join("\n");

/** The keys that an activity has read, or undefined if it has done more than read. */
function readsOf({ steps, stack }: Activity): string | undefined {
  const keys = steps.map(({ step }) => {
    if (step.type === "scan") return scanName(step.range);
    return step.type === "get" || step.type === "getForUpdate" ? step.key : undefined;
  });
  const scans = steps.some(({ step }) => step.type === "scan");
  return keys.includes(undefined)
    ? undefined
    : JSON.stringify([scans && stack && sourceOf(stack), keys]);
}

/** A poll often has the time in its bounds, so only a prefix tells the scans of one line apart. */
function scanName(range: KeyRange): string {
  const text = rangeText(range);
  return text.startsWith("prefix ") ? text : "scan";
}
