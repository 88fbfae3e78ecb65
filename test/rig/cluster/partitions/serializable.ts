/**
 * Serializable transactions among weaker ones, by Adya's mixed serialization graph: it has the
 * write and read dependencies of all transactions, and the anti-dependencies of those that are
 * serializable or have written nothing. It must have no cycle, also with the order of real time.
 *
 * The audited versions give each key's version order, and `snapshots.ts` has shown which version
 * each read saw. So a read that found nothing has an edge too: to the insert that it missed.
 */
import { forbiddenCycles } from "../../histories/cycles.ts";
import { type Edge, graphOf } from "../../histories/graph.ts";
import type { Anomaly, History, Level, Transaction } from "../../histories/history.ts";
import { addOrder } from "../../histories/isolation.ts";
import { ownView } from "../../histories/own-view.ts";
import type { Vertex } from "../../histories/vertices.ts";
import { tellCycle } from "../../histories/stories.ts";
import { countUntil, type Timeline, timelinesOf, type Version } from "../../histories/timelines.ts";

const STRICT: Level = { isolation: "serializable", order: "real time" };
const NO_WRITES: Vertex["writes"] = new Map();

/** The dependency cycles of a history in which every outcome is known. */
export function checkSerializable(history: History): readonly Anomaly[] {
  const changes = changesOf(history);
  const vertices = history.map((transaction, index): Vertex => {
    const { reads } = ownView(transaction, transaction.commitTs !== undefined);
    return { index, transaction, reads, writes: NO_WRITES };
  });
  const indices = new Map(vertices.map(({ transaction, index }) => [transaction, index]));
  const edges: Edge[] = [];
  const add = (from: Transaction, to: Transaction, fields: Omit<Edge, "from" | "to">): void => {
    if (from !== to) edges.push({ from: indices.get(from)!, to: indices.get(to)!, ...fields });
  };
  for (const timeline of changes.values()) {
    const { key, versions } = timeline;
    for (let i = 1; i < versions.length; i++) {
      const [first, second] = [versions[i - 1]!, versions[i]!];
      const [before, after] = [valueOf(timeline, first), valueOf(timeline, second)];
      add(first.transaction, second.transaction, { kind: "ww", key, before, after, free: false });
    }
  }
  for (const { transaction, reads } of vertices) {
    const { startTs, commitTs, serializable } = transaction;
    if (startTs === undefined) continue;
    for (const { key, atCommit, locked } of reads) {
      const timeline = changes.get(key);
      if (timeline === undefined) continue;
      const at = countUntil(timeline, atCommit ? commitTs! - 1n : startTs);
      const [seen, missed] = [timeline.versions[at - 1], timeline.versions[at]];
      const [before, after] = [valueOf(timeline, seen), valueOf(timeline, missed)];
      if (seen !== undefined)
        add(seen.transaction, transaction, { kind: "wr", key, before, after: before, free: false });
      if (missed === undefined || (serializable !== true && commitTs !== undefined)) continue;
      add(transaction, missed.transaction, {
        kind: "rw",
        key,
        before,
        after,
        free: !locked,
      });
    }
  }
  addOrder(vertices, STRICT, edges);
  const cycles = forbiddenCycles(graphOf(vertices.length, edges), STRICT);
  return cycles.map((cycle) => tellCycle(cycle, vertices));
}

/**
 * What a committed serializable transaction has read from its snapshot does not change until its
 * commit. This is stronger than the absence of cycles, which needs a second transaction to fail.
 */
export function checkValidatedReads(history: History): readonly Anomaly[] {
  const changes = changesOf(history);
  const anomalies: Anomaly[] = [];
  for (const transaction of history) {
    const { name, startTs, commitTs, serializable } = transaction;
    if (serializable !== true || startTs === undefined || commitTs === undefined) continue;
    for (const { key, atCommit } of ownView(transaction, true).reads) {
      const timeline = changes.get(key);
      const next = timeline?.versions[countUntil(timeline, startTs)];
      if (atCommit || next === undefined) continue;
      if (next.transaction === transaction || next.commitTs > commitTs) continue;
      const text =
        `${name} reads ${key} at ${startTs} and commits at ${commitTs}, ` +
        `but ${next.transaction.name} changes it at ${next.commitTs}`;
      anomalies.push({ name: "stale read", text });
    }
  }
  return anomalies;
}

/** The timelines without the records of locks. */
function changesOf(history: History): ReadonlyMap<string, Timeline> {
  const timelines = [...timelinesOf(history)].map(([key, timeline]): [string, Timeline] => [
    key,
    { ...timeline, versions: timeline.versions.filter(({ isLock }) => !isLock) },
  ]);
  return new Map(timelines);
}

/** 0 for a delete, and for no version. */
const valueOf = ({ elements }: Timeline, version: Version | undefined): number =>
  version === undefined || version.from === version.to ? 0 : elements[version.to - 1]!;
