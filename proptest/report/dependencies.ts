/** Adya's serialization graph over any kind of transaction, and the names of its cycles. */
import type { Key } from "../../engine/base/bytes.ts";

/** In any serial order, `from` would have to come before `to`. */
export interface Dependency<Node> {
  readonly type: "write-read" | "write-write" | "read-write";
  readonly from: Node;
  readonly to: Node;
  readonly key: Key;
  /** The reader has found no value. */
  readonly wasAbsent?: boolean;
}

export type Graph<Node> = Map<Node, Map<Node, Dependency<Node>>>;

export function addDependency<Node>(graph: Graph<Node>, edge: Dependency<Node>): void {
  const edges = graph.get(edge.from);
  // The other types win, so that a lost update is not called write skew.
  const isWeaker = edge.type === "read-write" && edges?.has(edge.to) === true;
  if (edge.from !== edge.to && !isWeaker) edges?.set(edge.to, edge);
}

export function shortestCycle<Node>(
  graph: Graph<Node>,
  start: Node,
): readonly Dependency<Node>[] | undefined {
  // A map's iterator also visits what is added meanwhile, so this is a breadth-first search.
  const reachedBy = new Map(graph.get(start));
  for (const node of reachedBy.keys()) {
    if (reachedBy.has(start)) break;
    for (const [to, edge] of graph.get(node) ?? []) reachedBy.getOrInsert(to, edge);
  }
  if (!reachedBy.has(start)) return undefined;
  const cycle = [reachedBy.get(start)!];
  while (cycle[0]!.from !== start) cycle.unshift(reachedBy.get(cycle[0]!.from)!);
  return cycle;
}

/** A line that names the anomaly, and one for each dependency. */
export function explainCycle<Node>(
  cycle: readonly Dependency<Node>[],
  nameOf: (node: Node) => string,
  keyText: (key: Key) => string,
  hasWritten: (node: Node, key: Key) => boolean,
): readonly string[] {
  const names = cycle.map(({ from }) => nameOf(from));
  const edges = cycle.map(({ type, from, to, key, wasAbsent }) => {
    const [first, second, text] = [nameOf(from), nameOf(to), keyText(key)];
    if (type === "write-read") return `  ${first} wrote ${text}, and ${second} read that`;
    if (type === "write-write") return `  ${first} wrote ${text}, and ${second} overwrote that`;
    const read = wasAbsent === true ? "found no" : "read";
    return `  ${first} ${read} ${text}, and did not see that ${second} wrote it`;
  });
  const missed = cycle.filter(({ type }) => type === "read-write");
  const isLost = missed.some(({ from, key }) => hasWritten(from, key));
  const anomaly = missed.length > 1 ? "write skew" : isLost ? "a lost update" : "read skew";
  const who = `${names.slice(0, -1).join(", ")} and ${names.at(-1)}`;
  return [
    `Possible cause: ${anomaly}. ${who} form a cycle, so no serial order explains them:`,
    ...edges,
  ];
}
