/** The lines that say what one activity has read and written. */
import type { Key } from "../../engine/base/bytes.ts";
import { seconds } from "../../sim/base/trace/trace.ts";
import { valueAt } from "../../sim/checkers/version-archive.ts";
import {
  type Activity,
  copyOf,
  type Get,
  isWrite,
  keysOfStep,
  type Scan,
  type Step,
  type Write,
} from "./activity.ts";
import type { Concern } from "./concern.ts";
import { keyText, rangeText, storedText } from "./text.ts";
import type { Versions } from "./versions.ts";

/** The most steps of an activity and pairs of a scan, in the story and in the message. */
const [STEPS, MESSAGE_STEPS] = [16, 9];
const [PAIRS, MESSAGE_PAIRS] = [6, 3];
/** A step has its time if it comes this long after the one before. */
const GAP_US = 100_000;

/** With `concern`, the lines are for an error's message. */
export function describeSteps(activity: Activity, versions: Versions, concern?: Concern): string[] {
  const { steps, omittedSteps, begunUs } = activity;
  const weights = steps.map(({ step }) =>
    concern ? Math.max(0, ...keysOfStep(step).map((key) => concern.weightOf(key))) : 0,
  );
  const lines = heaviest(
    steps,
    weights,
    concern ? MESSAGE_STEPS : STEPS,
    "steps",
    ({ step, timeUs }, index) => {
      const [first, ...rest] = describeStep(activity, step, index, versions, concern);
      const isLate = timeUs - (steps[index - 1]?.timeUs ?? begunUs) >= GAP_US;
      return [isLate ? `at ${seconds(timeUs - versions.originUs)}: ${first}` : first!, ...rest];
    },
  );
  const distinct = lines.filter((line, i) => concern === undefined || line !== lines[i - 1]);
  return omittedSteps === 0 ? distinct : [...distinct, `… ${omittedSteps} more steps`];
}

/** Among equal weights, the items at both ends are shown. */
function heaviest<T>(
  items: readonly T[],
  weights: readonly number[],
  count: number,
  what: string,
  describe: (item: T, index: number) => readonly string[],
): string[] {
  if (items.length <= count + 1) return items.flatMap(describe);
  const depth = (index: number): number => Math.min(index, items.length - 1 - index);
  const order = [...items.keys()].sort((a, b) => weights[b]! - weights[a]! || depth(a) - depth(b));
  const shown = new Set(order.slice(0, count));
  const gap = items.findIndex((_, index) => !shown.has(index));
  return items.flatMap((item, index) => {
    if (shown.has(index)) return describe(item, index);
    return index === gap ? `… ${items.length - count} more ${what}` : [];
  });
}

function describeStep(
  activity: Activity,
  step: Step,
  index: number,
  versions: Versions,
  concern?: Concern,
): string[] {
  if (step.type === "remark") return [step.text()];
  const steps = activity.steps.map((one) => one.step);
  const before = steps.slice(0, index);
  if (!("window" in step)) return [describeWrite(activity, step, before, versions)];
  const pairText = (read: Get | Scan, key: Key): string => {
    const write = steps.filter(isWrite).find((one) => one.key === key);
    const value = read.type === "scan" ? read.pairs.get(key) : read.value;
    const hasValue = read.type !== "scan" || !read.keysOnly;
    const pair = keyText(key) + (hasValue ? ` = ${storedText(key, value, write?.value)}` : "");
    if (write !== undefined && before.includes(write)) return `${pair} (its own write)`;
    const found = versions.placeOfRead(activity, read, key)?.found;
    const writer = versions.writerOf(found);
    if (writer === undefined) return pair;
    const absence = found?.type === "delete" ? "deleted by" : "expired, from";
    return `${pair} (${value === undefined ? absence : "from"} ${versions.nameOf(writer)})`;
  };
  if (step.type !== "scan") return [`${step.type} ${pairText(step, step.key)}`];
  const { range, reverse, count, isComplete, pairs } = step;
  const found = `${isComplete ? "" : "stopped after "}${count} ${count === 1 ? "key" : "keys"}`;
  const keys = [...pairs.keys()];
  const weights = keys.map((key) => concern?.weightOf(key) ?? 0);
  const shown = heaviest(keys, weights, concern ? MESSAGE_PAIRS : PAIRS, "keys", (key) => [
    pairText(step, key),
  ]);
  const head = `scan ${rangeText(range)}${reverse ? " in reverse" : ""}: ${found}`;
  return [head, ...shown.map((line) => `  ${line}`)];
}

function describeWrite(
  activity: Activity,
  { type, key, value, expireInMs }: Write,
  before: readonly Step[],
  versions: Versions,
): string {
  if (type === "lock") return `lock ${keyText(key)}`;
  const replaced = versions.replacedBy(activity, key);
  const old = copyOf(valueAt(replaced, versions.commitTsOf(activity) ?? 0n));
  const expiry = typeof expireInMs === "number" ? `, expiring in ${expireInMs} ms` : "";
  const written = value ? ` = ${storedText(key, value, old)}` : "";
  const text = `${type} ${keyText(key)}${written}${expiry}`;
  const writer = versions.writerOf(replaced);
  const isKnown = before.some((step) =>
    step.type === "scan" ? step.pairs.has(key) : "value" in step && step.key === key,
  );
  if (writer === undefined || isKnown) return text;
  const name = versions.nameOf(writer);
  if (replaced?.type === "delete") return `${text} (not read; ${name} had deleted it)`;
  return old ? `${text} (not read; it was ${storedText(key, old, value)} from ${name})` : text;
}
