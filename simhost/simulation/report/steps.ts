/** The lines that say what one activity has read and written. */
import type { Key } from "../../../engine/base/bytes.ts";
import { seconds } from "../../../sim/base/trace/trace.ts";
import { valueAt } from "../../../sim/checkers/version-archive.ts";
import {
  type Activity,
  copyOf,
  type Get,
  isWrite,
  type Scan,
  type Step,
  type Write,
} from "./activity.ts";
import { keyText, rangeText, valueText } from "./text.ts";
import type { Versions } from "./versions.ts";

/** So many steps are shown from each end of an activity, and so many pairs of a scan. */
const END_STEPS = 8;
const END_PAIRS = 3;
/** A step has its time if it comes this long after the one before. */
const GAP_US = 100_000;

export function describeSteps(activity: Activity, versions: Versions): string[] {
  const { steps, omittedSteps, begunUs } = activity;
  const lines = ends(steps, END_STEPS, "steps", ({ step, timeUs }, index) => {
    const [first, ...rest] = describeStep(activity, step, index, versions);
    const isLate = timeUs - (steps[index - 1]?.timeUs ?? begunUs) >= GAP_US;
    return [isLate ? `at ${seconds(timeUs)}: ${first}` : first!, ...rest];
  });
  return omittedSteps === 0 ? lines : [...lines, `… ${omittedSteps} more steps`];
}

function ends<T>(
  items: readonly T[],
  count: number,
  what: string,
  describe: (item: T, index: number) => readonly string[],
): string[] {
  const omitted = items.length - 2 * count;
  return items.flatMap((item, index) => {
    if (omitted <= 1 || index < count || index >= count + omitted) return describe(item, index);
    return index === count ? `… ${omitted} more ${what}` : [];
  });
}

function describeStep(activity: Activity, step: Step, index: number, versions: Versions): string[] {
  if (step.type === "remark") return [step.text()];
  const steps = activity.steps.map((one) => one.step);
  const before = steps.slice(0, index);
  if (!("window" in step)) return [describeWrite(activity, step, before, versions)];
  const pairText = (read: Get | Scan, key: Key): string => {
    const write = steps.filter(isWrite).find((one) => one.key === key);
    const value = read.type === "scan" ? read.pairs.get(key) : read.value;
    const hasValue = read.type !== "scan" || !read.keysOnly;
    const pair = keyText(key) + (hasValue ? ` = ${valueText(value, write?.value)}` : "");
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
  const shown = ends([...pairs.keys()], END_PAIRS, "keys", (key) => [pairText(step, key)]);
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
  const text = `${type} ${keyText(key)}${value ? ` = ${valueText(value, old)}` : ""}${expiry}`;
  const writer = versions.writerOf(replaced);
  const isKnown = before.some((step) =>
    step.type === "scan" ? step.pairs.has(key) : "value" in step && step.key === key,
  );
  if (writer === undefined || isKnown) return text;
  const name = versions.nameOf(writer);
  if (replaced?.type === "delete") return `${text} (not read; ${name} had deleted it)`;
  return old ? `${text} (not read; it was ${valueText(old, value)} from ${name})` : text;
}
