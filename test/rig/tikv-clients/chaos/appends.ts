/**
 * The transactional workload. Each transaction appends its number to the same keys, so the values
 * show which transactions have committed, in which order, and whether wholly.
 */
import { DEFECTS, hasCommitted, hasSkippedCommit, hasSkippedRead } from "./defects.ts";
import { describeCall, type History, isRead, keysRead, type Verdict } from "./history.ts";
import type { Workload } from "./history.ts";
import type { Call } from "./program.ts";

function keys({ id, mode }: History): readonly string[] {
  const all = [`a/${id}/0`, `a/${id}/1`, `z/${id}/2`];
  return mode.includes("one-phase") ? all.slice(0, 2) : all;
}

const suffixOf = ({ words }: Call): string => words[2]!;

function judge(history: History, stored: ReadonlyMap<string, string>): Verdict {
  const verdict: Verdict = { problems: [], defects: new Set() };
  const { problems, defects } = verdict;
  const all = keys(history);
  const excused = new Set<string>();
  const listOf = (value = ""): readonly string[] =>
    (value.match(/[^,]*,|.+/g) ?? []).filter((suffix) => !excused.has(suffix));
  const writes = history.calls.filter((call) => !isRead(call));
  for (const write of writes) {
    const lacking = all.filter((key) => !listOf(stored.get(key)).includes(suffixOf(write)));
    if (lacking.length === 0 || (lacking.length === all.length && write.outcome !== "ok")) continue;
    const isStoresLoss = lacking.some((key) => hasCommitted(history, write, key));
    if (!isStoresLoss && hasSkippedCommit(history, write, all)) defects.add(DEFECTS.skippedKeys);
    else problems.push(`${lacking.join(" and ")} lost ${describeCall(write)}`);
    excused.add(suffixOf(write));
  }
  const final = listOf(stored.get(all[0]!));
  if (all.some((key) => listOf(stored.get(key)).join("") !== final.join("")))
    problems.push(`the keys differ: ${[...stored].join(" ")}`);
  for (const [index, suffix] of final.entries()) {
    const write = writes.find((one) => suffixOf(one) === suffix);
    if (write === undefined || write.outcome === "failed" || final.indexOf(suffix) < index)
      problems.push(`${suffix} must not be in ${final.join("")}`);
  }
  for (const read of history.calls.filter((call) => isRead(call) && call.outcome === "ok")) {
    const asked = keysRead(read, all);
    const served = asked.filter((key) => !hasSkippedRead(history, read, key));
    if (served.length < asked.length) defects.add(DEFECTS.skippedKeys);
    const lists = new Set(served.map((key) => listOf(read.pairs.get(key)).join("")));
    const earlier = writes
      .filter(({ outcome, toMs }) => outcome === "ok" && toMs < read.fromMs)
      .map(suffixOf)
      .filter((suffix) => !excused.has(suffix));
    const isSnapshot = (list: string): boolean =>
      final.join("").startsWith(list) && earlier.every((one) => listOf(list).includes(one));
    if (lists.size > 1 || ![...lists].every(isSnapshot))
      problems.push(`no current snapshot of ${final.join("")}: ${describeCall(read)}`);
  }
  return verdict;
}

export const appends: Workload = {
  writers: 2,
  write: (history, number) => ["append", history.mode, `${number},`, ...keys(history)],
  keys,
  judge,
};
