/** Edits and merges of JSON values. Only the containers above a change are rebuilt. */
import type { EvalBudget } from "../evaluation/budget.ts";
import {
  childCount,
  childrenOf,
  isArray,
  isContainer,
  isJsonNull,
  isObject,
  membersOf,
  NODE_WORK,
} from "./binary.ts";
import type { JsonNode } from "./binary.ts";
import { arrayNode, NULL_NODE, objectNode } from "./builder.ts";
import { rootNotAllowed } from "./errors.ts";
import { follow, select } from "./path.ts";
import type { ExactLeg } from "./path.ts";

export type Edit = (
  root: JsonNode,
  path: readonly ExactLeg[],
  value: JsonNode,
  budget: EvalBudget,
) => JsonNode;

export const replaceAt: Edit = (root, path, value, budget) =>
  update(root, path, budget, () => value);

/** `JSON_ARRAY_APPEND`. Unlike MySQL, TiDB 8.5 and TiKV append the elements of an array. */
export const appendAt: Edit = (root, path, value, budget) =>
  update(root, path, budget, (old) => arrayNode([...asElements(old), ...asElements(value)]));

const pushAt: Edit = (root, path, value, budget) =>
  update(root, path, budget, (old) => arrayNode([...asElements(old), value]));

export const insertAt: Edit = (root, path, value, budget) => {
  const last = path.at(-1);
  if (last === undefined || select(root, path, budget).length > 0) return root;
  if (last.type === "element") return pushAt(root, path.slice(0, -1), value, budget);
  return update(root, path.slice(0, -1), budget, (parent) =>
    isObject(parent) ? withChild(parent, last, value) : parent,
  );
};

export const setAt: Edit = (root, path, value, budget) =>
  (select(root, path, budget).length > 0 ? replaceAt : insertAt)(root, path, value, budget);

export function removeAt(root: JsonNode, path: readonly ExactLeg[], budget: EvalBudget): JsonNode {
  const last = path.at(-1);
  if (last === undefined) throw rootNotAllowed();
  return update(root, path.slice(0, -1), budget, (parent) => {
    if (follow(parent, last, budget).length === 0) return parent;
    if (last.type === "member")
      return objectNode(membersOf(parent).filter(([key]) => key !== last.key));
    return isArray(parent) ? arrayNode(childrenOf(parent).toSpliced(last.index, 1)) : parent;
  });
}

/** `JSON_MERGE`: adjacent objects become one, then all values are concatenated. */
export function mergePreserving(values: readonly JsonNode[]): JsonNode {
  const elements: JsonNode[] = [];
  for (const value of values) {
    const joins = isObject(value) && isObject(elements.at(-1) ?? NULL_NODE);
    elements.push(joins ? mergeObjects(elements.pop()!, value) : value);
  }
  return elements.length === 1 ? elements[0]! : arrayNode(elements.flatMap(asElements));
}

/** RFC 7396 */
export function mergePatch(target: JsonNode, patch: JsonNode): JsonNode {
  if (!isObject(patch)) return patch;
  const members = new Map(isObject(target) ? membersOf(target) : []);
  for (const [key, value] of membersOf(patch)) {
    if (isJsonNull(value)) members.delete(key);
    else members.set(key, mergePatch(members.get(key) ?? NULL_NODE, value));
  }
  return objectNode(members);
}

export const asElements = (node: JsonNode): JsonNode[] =>
  isArray(node) ? childrenOf(node) : [node];

function mergeObjects(a: JsonNode, b: JsonNode): JsonNode {
  const members = new Map(membersOf(a));
  for (const [key, value] of membersOf(b)) {
    const old = members.get(key);
    members.set(key, old === undefined ? value : mergePreserving([old, value]));
  }
  return objectNode(members);
}

/** Does nothing if the path selects nothing. */
function update(
  root: JsonNode,
  path: readonly ExactLeg[],
  budget: EvalBudget,
  change: (old: JsonNode) => JsonNode,
): JsonNode {
  const nodes = [root];
  for (const leg of path) {
    const [child] = follow(nodes.at(-1)!, leg, budget);
    if (child === undefined) return root;
    nodes.push(child);
  }
  for (const node of nodes)
    budget.charge(node.body.length + (isContainer(node) ? 4 * NODE_WORK * childCount(node) : 0));
  return path.reduceRight(
    (child, leg, i) => withChild(nodes[i]!, leg, child),
    change(nodes.at(-1)!),
  );
}

function withChild(parent: JsonNode, leg: ExactLeg, child: JsonNode): JsonNode {
  if (leg.type === "member") return objectNode([...membersOf(parent), [leg.key, child]]);
  return isArray(parent) ? arrayNode(childrenOf(parent).with(leg.index, child)) : child;
}
