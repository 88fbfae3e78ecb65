/**
 * Finds cycles in the dependencies between a program's transactions (Adya's serialization graph).
 * An edge is drawn only where it is certain, so every cycle that is reported has happened.
 */
import type { Key } from "../../engine/base/bytes.ts";
import { type Activity, isWrite } from "./activity.ts";
import type { Concern } from "./concern.ts";
import {
  addDependency,
  type Dependency,
  explainCycle,
  type Graph,
  shortestCycle,
} from "./dependencies.ts";
import { keyText } from "./text.ts";
import type { Versions } from "./versions.ts";

export type Cycle = readonly Dependency<Activity>[];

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

function graphOf(activities: readonly Activity[], versions: Versions): Graph<Activity> {
  const graph: Graph<Activity> = new Map(activities.map((one) => [one, new Map()]));
  const add = (edge: Dependency<Activity>): void => addDependency(graph, edge);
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

export const describeCycle = (cycle: Cycle, versions: Versions): string =>
  [
    ...explainCycle(
      cycle,
      (one) => versions.nameOf(one),
      keyText,
      ({ steps }, key) => steps.some(({ step }) => isWrite(step) && step.key === key),
    ),
    '  The default isolation, "serializable", in each of them prevents this.',
  ].join("\n");
