/**
 * The raw workload. One writer changes each key twice and then takes the next, so a lost write is
 * not hidden for long, and a late one shows.
 */
import {
  DEFECTS,
  hasIgnoredRefusal,
  hasSkippedRead,
  hasSkippedWrite,
  mayArriveLate,
} from "./defects.ts";
import {
  attemptsOf,
  describeCall,
  type History,
  isRead,
  keysRead,
  type Verdict,
} from "./history.ts";
import type { Workload } from "./history.ts";
import type { Call } from "./program.ts";

function write({ id, mode }: History, number: number): readonly string[] {
  const slot = number >> 1;
  const key = `a/${id}/${slot}`;
  if (mode === "batch-put") return [mode, `v${number}`, key, `${key}+`, `z/${id}/${slot}`];
  if (mode === "swap") return [mode, `v${number}`, key, ...(number % 2 ? [`v${number - 1}`] : [])];
  return number % 4 === 3 ? ["delete", key] : ["put", `v${number}`, key];
}

const writesOf = ({ calls }: History): readonly Call[] => calls.filter((call) => !isRead(call));
const valueOf = ({ words }: Call): string => (words[0] === "delete" ? "" : words[1]!);
const isRefusedSwap = (call: Call): boolean => !isRead(call) && call.pairs.size > 0;

const keys = (history: History): readonly string[] => [
  ...new Set(writesOf(history).flatMap(({ words }) => words.filter((word) => word.includes("/")))),
];

function judge(history: History, stored: ReadonlyMap<string, string>): Verdict {
  const verdict: Verdict = { problems: [], defects: new Set() };
  const all = keys(history);
  const check = (key: string, value: string, atMs: number, reader: string): void => {
    const writes = writesOf(history).filter((one) => one.words.includes(key) && one.fromMs <= atMs);
    const explains = (isCertain: (call: Call) => boolean): boolean => {
      const last = writes.findLastIndex(isCertain);
      const possible = writes.slice(Math.max(0, last)).filter((one) => {
        // A swap that was repeated can be refused because of its own first attempt. The client
        // may have given that up although the relay has passed its answer on.
        return !isRefusedSwap(one) || attemptsOf(history, one, key).length > 1;
      });
      return (last < 0 && value === "") || possible.some((one) => valueOf(one) === value);
    };
    const isAcknowledged = (one: Call): boolean => one.outcome === "ok" && !isRefusedSwap(one);
    const isLate = (one: Call): boolean =>
      one.words[0] !== "swap" && valueOf(one) === value && mayArriveLate(history, one, key);
    if (explains(isAcknowledged)) return;
    if (writes.some(isLate)) verdict.defects.add(DEFECTS.lateWrite);
    else if (explains((one) => isAcknowledged(one) && !hasSkippedWrite(history, one, key)))
      verdict.defects.add(DEFECTS.skippedKeys);
    else verdict.problems.push(`${key} cannot be "${value}" for ${reader}`);
  };
  for (const call of history.calls.filter(({ outcome }) => outcome === "ok")) {
    if (!isRead(call) && !isRefusedSwap(call)) continue;
    for (const key of keysRead(call, all)) {
      if (isRead(call) && hasSkippedRead(history, call, key))
        verdict.defects.add(DEFECTS.skippedKeys);
      else if (hasIgnoredRefusal(history, call, key)) verdict.defects.add(DEFECTS.refusedScan);
      else check(key, call.pairs.get(key) ?? "", call.fromMs, describeCall(call));
    }
  }
  for (const key of all) check(key, stored.get(key) ?? "", Infinity, "Rutile's client");
  return verdict;
}

export const registers: Workload = { writers: 1, write, keys, judge };
