/**
 * Finds cycles in the dependencies between a program's transactions (Adya's serialization graph).
 * An edge is drawn only where it is certain, so every cycle that is reported has happened.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import { type Activity, isWrite } from "./activity.ts";
import type { Concern } from "./concern.ts";
import { keyText } from "./text.ts";
import type { Versions } from "./versions.ts";

/** In any serial order, `from` would have to come before `to`. */
export interface Dependency {
  readonly type: "write-read" | "write-write" | "read-write";
  readonly from: Activity;
  readonly to: Activity;
  readonly key: Key;
  /** The reader has found no value. */
  readonly wasAbsent?: boolean;
}

export type Cycle = readonly Dependency[];

type Graph = Map<Activity, Map<Activity, Dependency>>;

/** The search covers the last so many transactions. */
const MAX_TRANSACTIONS = 500;

/**
 * The cycle with the weightiest key, among those through one of the `suspects` if there are any.
 */
export function findCycle(
  activities: readonly Activity[],
  versions: Versions,
  suspects: readonly Activity[],
  concern: Concern,
): Cycle | undefined {
  const tookEffect = (one: Activity): boolean => {
    if (versions.commitTsOf(one) !== undefined) return true;
    const hasEnded = one.kind !== "transaction" || one.state === "ended";
    return hasEnded && !one.steps.some(({ step }) => step.type === "lock" || isWrite(step));
  };
  const graph = graphOf(activities.filter(tookEffect).slice(-MAX_TRANSACTIONS), versions);
  const rank = (cycle: Cycle): number => Number(!cycle.some(({ to }) => suspects.includes(to)));
  const weight = (cycle: Cycle): number =>
    Math.max(...cycle.map(({ key }) => concern.weightOf(key)));
  return [...graph.keys()]
    .map((start) => shortestCycle(graph, start))
    .filter((cycle) => cycle !== undefined)
    .sort((a, b) => rank(a) - rank(b) || weight(b) - weight(a) || a.length - b.length)[0];
}

function graphOf(activities: readonly Activity[], versions: Versions): Graph {
  const graph: Graph = new Map(activities.map((one) => [one, new Map()]));
  const add = (edge: Dependency): void => {
    const edges = graph.get(edge.from);
    // The other types win, so that a lost update is not called write skew.
    const isWeaker = edge.type === "read-write" && edges?.has(edge.to) === true;
    if (edge.from !== edge.to && !isWeaker) edges?.set(edge.to, edge);
  };
  for (const activity of activities) {
    const written = new Set<Key>();
    for (const { step } of activity.steps) {
      if (isWrite(step)) written.add(step.key);
      if (!("window" in step)) continue;
      for (const key of step.type === "scan"
        ? versions.keysCoveredBy(activity, step)
        : [step.key]) {
        const place = written.has(key) ? undefined : versions.placeOfRead(activity, step, key);
        const [from, to] = [versions.writerOf(place?.found), versions.writerOf(place?.next)];
        const wasAbsent = place?.found?.value === undefined;
        if (from !== undefined) add({ type: "write-read", from, to: activity, key });
        if (to !== undefined) add({ type: "read-write", from: activity, to, key, wasAbsent });
      }
    }
    for (const key of written) {
      const from = versions.writerOf(versions.replacedBy(activity, key));
      if (from !== undefined) add({ type: "write-write", from, to: activity, key });
    }
  }
  return graph;
}

function shortestCycle(graph: Graph, start: Activity): Cycle | undefined {
  // A map's iterator also visits what is added meanwhile, so this is a breadth-first search.
  const reachedBy = new Map(graph.get(start));
  for (const node of reachedBy.keys()) {
    if (reachedBy.has(start)) break;
    for (const [to, edge] of graph.get(node) ?? []) if (!reachedBy.has(to)) reachedBy.set(to, edge);
  }
  if (!reachedBy.has(start)) return undefined;
  const cycle = [reachedBy.get(start)!];
  while (cycle[0]!.from !== start) cycle.unshift(reachedBy.get(cycle[0]!.from)!);
  return cycle;
}

export function describeCycle(cycle: Cycle, versions: Versions): string {
  const names = cycle.map(({ from }) => versions.nameOf(from));
  const edges = cycle.map(({ type, from, to, key, wasAbsent }) => {
    const [first, second, text] = [versions.nameOf(from), versions.nameOf(to), keyText(key)];
    if (type === "write-read") return `  ${first} wrote ${text}, and ${second} read that`;
    if (type === "write-write") return `  ${first} wrote ${text}, and ${second} overwrote that`;
    const read = wasAbsent === true ? "found no" : "read";
    return `  ${first} ${read} ${text}, and did not see that ${second} wrote it`;
  });
  const who = `${names.slice(0, -1).join(", ")} and ${names.at(-1)}`;
  return [
    `Possible cause: ${anomalyOf(cycle)}. ${who} form a cycle, so no serial order explains them:`,
    ...edges,
    '  The option isolation: "serializable" in each of them prevents this.',
  ].join("\n");
}

function anomalyOf(cycle: Cycle): string {
  const missed = cycle.filter(({ type }) => type === "read-write");
  if (missed.length > 1) return "write skew";
  const isOverwritten = ({ from, key }: Dependency): boolean =>
    from.steps.some(({ step }) => isWrite(step) && step.key === key);
  return missed.some(isOverwritten) ? "a lost update" : "read skew";
}
