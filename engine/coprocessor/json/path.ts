/** MySQL's JSON paths: their syntax, and the values that they select. */
import type { EvalBudget } from "../evaluation/budget.ts";
import { textOf } from "../text/utf8.ts";
import type { Bytes } from "../types/value.ts";
import {
  childAt,
  childCount,
  childrenOf,
  findMember,
  isArray,
  isContainer,
  isObject,
  NODE_WORK,
} from "./binary.ts";
import type { JsonNode } from "./binary.ts";
import { invalidPath, wildcardNotAllowed } from "./errors.ts";
import { isValidJson, unquote } from "./text.ts";

/** Selects at most one value. A negative index counts from the end: -1 is `last`. */
export type ExactLeg =
  | { readonly type: "member"; readonly key: Bytes }
  | { readonly type: "element"; readonly index: number };

export type Leg =
  | ExactLeg
  | { readonly type: "range"; readonly from: number; readonly to: number }
  | { readonly type: "all_members" | "all_elements" | "descendants" };

export type Path = readonly Leg[];

/** Consumes a match of a sticky pattern. */
type Take = (pattern: RegExp) => RegExpExecArray | undefined;

const MAX_INDEX = 0xffff_ffff;
/** TiDB applies this to the bytes of a key, read as Latin-1. */
const IDENTIFIER = /^[\p{L}$_][\p{L}\d$_]*$/u;

export function parsePath(text: Bytes): Path {
  let at = 0;
  const take: Take = (pattern) => {
    pattern.lastIndex = at;
    const match = pattern.exec(text) ?? undefined;
    at += match?.[0].length ?? 0;
    return match;
  };
  if (!take(/\s*\$\s*/y)) throw invalidPath(1);
  const legs: Leg[] = [];
  while (at < text.length) {
    const leg = parseLeg(take);
    if (leg === undefined) throw invalidPath(Array.from(textOf(text.slice(0, at))).length);
    legs.push(leg);
    take(/\s*/y);
  }
  return legs;
}

export const isExact = (path: Path): path is readonly ExactLeg[] =>
  path.every(({ type }) => type === "member" || type === "element");

export function exactPath(path: Path): readonly ExactLeg[] {
  if (!isExact(path)) throw wildcardNotAllowed();
  return path;
}

/** Each selected value once. */
export function select(root: JsonNode, path: Path, budget: EvalBudget): JsonNode[] {
  let nodes = [root];
  for (const leg of path) {
    nodes =
      nodes.length === 1
        ? follow(nodes[0]!, leg, budget)
        : distinct(nodes.flatMap((node) => follow(node, leg, budget)));
  }
  return nodes;
}

/**
 * A value that is no array counts as an array of itself for `[0]` and for a range from 0. Unlike
 * MySQL, TiDB 8.5 and TiKV do not select it with `[last]`.
 */
export function follow(node: JsonNode, leg: Leg, budget: EvalBudget): JsonNode[] {
  const listsChildren = leg.type !== "member" && leg.type !== "element" && isContainer(node);
  budget.charge(2 * NODE_WORK * (listsChildren ? 1 + childCount(node) : 1));
  switch (leg.type) {
    case "member": {
      const value = isObject(node) ? findMember(node, leg.key, budget) : undefined;
      return value === undefined ? [] : [value];
    }
    case "element": {
      if (!isArray(node)) return leg.index === 0 ? [node] : [];
      const index = positionIn(node, leg.index);
      return index >= 0 && index < childCount(node) ? [childAt(node, index)] : [];
    }
    case "range": {
      if (!isArray(node)) return leg.from === 0 && leg.to >= -1 ? [node] : [];
      const [from, to] = [positionIn(node, leg.from), positionIn(node, leg.to)];
      return from >= 0 && from <= to ? childrenOf(node).slice(from, to + 1) : [];
    }
    case "all_members":
      return isObject(node) ? childrenOf(node) : [];
    case "all_elements":
      return isArray(node) ? childrenOf(node) : [];
    default: {
      const below = childrenOf(node).flatMap((child) => follow(child, leg, budget));
      budget.charge(32 * below.length);
      return [node, ...below];
    }
  }
}

const positionIn = (array: JsonNode, index: number): number =>
  index < 0 ? childCount(array) + index : index;

const distinct = (nodes: JsonNode[]): JsonNode[] => [
  ...new Map(nodes.map((node) => [node.body.byteOffset, node])).values(),
];

function parseLeg(take: Take): Leg | undefined {
  if (take(/\.\s*/y)) return take(/\*/y) ? { type: "all_members" } : parseMember(take);
  if (take(/\[\s*/y)) {
    const leg: Leg | undefined = take(/\*/y) ? { type: "all_elements" } : parseElements(take);
    return leg && take(/\s*(.?)/sy)?.[1] === "]" ? leg : undefined;
  }
  return take(/\*.?/sy)?.[0] === "**" && take(/(?!\*|\s*$)/y) ? { type: "descendants" } : undefined;
}

function parseMember(take: Take): Leg | undefined {
  const quoted = take(/"[^"\\]*(?:\\.[^"\\]*)*"?/sy)?.[0];
  const literal = quoted ?? `"${take(/[^\t-\r .[*]*/y)![0]}"`;
  if (!isValidJson(literal)) return undefined;
  const key = unquote(literal);
  return quoted !== undefined || IDENTIFIER.test(key) ? { type: "member", key } : undefined;
}

function parseElements(take: Take): Leg | undefined {
  const from = parseIndex(take);
  if (from === undefined) return undefined;
  if (!take(/\s+to\s+/y)) return { type: "element", index: from };
  const to = parseIndex(take);
  return to === undefined || (from > to && from < 0 === to < 0)
    ? undefined
    : { type: "range", from, to };
}

function parseIndex(take: Take): number | undefined {
  const match = take(/(\d+)(?=\D)|last(?:\s*-\s*(\d+))?/y);
  const distance = Number(match?.[1] ?? match?.[2] ?? 0);
  if (match === undefined || distance > MAX_INDEX) return undefined;
  return match[1] === undefined ? -1 - distance : distance;
}
