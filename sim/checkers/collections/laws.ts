/**
 * The laws of collections (docs/design/collections.md), judged at the end of a run.
 *
 * 1. A ready index has exactly the entries of the live records, each with its record's expiry.
 * 2. A unique index that is ready has at most one record for a value.
 * 3. An index that is not ready refuses reads.
 *
 * The first two are judged after every commit. An entry that has its record's expiry stays right
 * between commits. `calls.ts` judges the third, and what else the clients were told.
 */
import { type PerRun, perRun } from "../../kernel/run-state.ts";
import type { World } from "../../kernel/world.ts";
import { atEnd, type CheckName, checkName, passed, violated } from "../verdict.ts";
import { archiveOf } from "../version-archive.ts";
import { type Call, judgeCall } from "./calls.ts";
import {
  CollectionHistory,
  duplicateIn,
  entryPrefix,
  INDEXES,
  type IndexName,
  packed,
  rowsOf,
  type State,
  type StoredEntry,
  unpacked,
} from "./model.ts";

export const INDEX_ENTRIES: CheckName = checkName("index entries");
const UNIQUE_VALUES = checkName("unique values");

/** By collection, the calls that have ended. A workload adds each collection before it writes. */
export const collectionCalls: PerRun<Map<string, Call[]>> = perRun((world) => {
  const calls = new Map<string, Call[]>();
  atEnd(world, () => {
    for (const [name, own] of calls)
      judgeCollection(world, new CollectionHistory(archiveOf(world), name), own);
  });
  return calls;
});

function judgeCollection(world: World, history: CollectionHistory, calls: readonly Call[]): void {
  const report = (check: CheckName, problem: string | undefined, where: string): void => {
    if (problem === undefined) passed(world, check);
    else violated(world, check, `${where}: ${problem}`, { nodes: [] });
  };
  for (const ts of history.commits) {
    const state = history.at(ts);
    // The first write after a deletion of all keys must define the indexes, as in a new collection.
    const isUndefined = state.definition === undefined && state.records.size > 0;
    const problem = isUndefined ? "it has records, but no definition" : undefined;
    report(INDEX_ENTRIES, problem, `${history.name} at ${ts}`);
    for (const [index, phase] of state.definition ?? []) {
      if (phase !== "ready") continue;
      const where = `ready index ${index} of ${history.name} at ${ts}`;
      if (INDEXES[index].isUnique) report(UNIQUE_VALUES, duplicateIn(state.records, index), where);
      report(INDEX_ENTRIES, wrongEntry(history.name, state, index), where);
    }
  }
  for (const call of calls)
    for (const { check, problem } of judgeCall(history, call))
      report(check, problem, `${call.client} on ${history.name} at ${call.ts}`);
}

function wrongEntry(collection: string, state: State, index: IndexName): string | undefined {
  const prefix = entryPrefix(collection, index);
  const stored = new Map<string, StoredEntry>(
    [...state.entries].filter(([key]) => key.startsWith(prefix)),
  );
  for (const { element, id } of rowsOf(state.records, index)) {
    const key = prefix + packed(element) + (INDEXES[index].isUnique ? "" : packed(id));
    const entry = stored.get(key);
    const { expiresAtMs } = state.records.get(id)!;
    if (entry?.pointer !== packed(id)) return `record ${id} lacks its entry ${element}`;
    if (entry.expiresAtMs !== expiresAtMs)
      return `record ${id} expires at ${expiresAtMs}, and its entry ${element} at ${entry.expiresAtMs}`;
    stored.delete(key);
  }
  const [stale] = stored;
  if (stale === undefined) return undefined;
  const element = unpacked(
    stale[0].slice(prefix.length, stale[0].indexOf("\0", prefix.length) + 1),
  );
  return `the entry ${element} of record ${unpacked(stale[1].pointer)} is stale`;
}
