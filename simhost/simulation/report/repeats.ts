/** Folds the polls and other repetitions in a log. */
import { keyFromBytes } from "../../../engine/base/bytes.ts";
import { ensure } from "../../../sim/base/collections.ts";
import { sourceOf } from "../callers.ts";
import type { Activity } from "./activity.ts";
import type { Entry } from "./entries.ts";

const textOf = ({ line }: Entry): string => line.replace(/^ *\S+/, "");

/** The process of an activity or of an unanswered call. */
export const processOf = ({ line, activity }: Entry): string | undefined =>
  activity?.process ?? /(process \d+): no answer from /.exec(line)?.[1];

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
    const known = ensure(recent, process, () => new Map());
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
    // A poll often has the time in its bounds, so a scan is known by its source line.
    if (step.type === "scan") return "scan";
    return step.type === "get" || step.type === "getForUpdate" ? step.key : undefined;
  });
  return keys.includes(undefined)
    ? undefined
    : JSON.stringify([keys.includes("scan") && stack && sourceOf(stack), keys]);
}
