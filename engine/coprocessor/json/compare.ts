/** The order of JSON values: by type first, then by value. All numbers count as one type. */
import { keyFromBytes } from "../../base/bytes.ts";
import type { EvalBudget } from "../evaluation/budget.ts";
import { JSON_BYTE_WORK } from "../evaluation/work.ts";
import { compareTime } from "../time/time.ts";
import {
  booleanOf,
  childCount,
  childrenOf,
  durationOf,
  findMember,
  isArray,
  isContainer,
  isObject,
  JsonType,
  membersOf,
  NODE_WORK,
  numberOf,
  rootOf,
  stringOf,
  timeOf,
  typeName,
} from "./binary.ts";
import type { Json, JsonMember, JsonNode } from "./binary.ts";

const TYPE_RANKS: Readonly<Record<string, number>> = {
  NULL: 0,
  INTEGER: 1,
  "UNSIGNED INTEGER": 1,
  DOUBLE: 1,
  STRING: 2,
  OBJECT: 3,
  ARRAY: 4,
  BOOLEAN: 5,
  DATE: 6,
  TIME: 7,
  DATETIME: 8,
  OPAQUE: 9,
  BIT: 10,
  BLOB: 11,
};

/** TiDB takes a double this close to an integer as equal to it. */
const TOLERANCE = 1e-8;

export const compareJson = (a: Json, b: Json): number => compareNodes(rootOf(a), rootOf(b));

/** The key for grouping, in which 1 and 1.0 are the same. */
export const jsonKey = (json: Json): string => nodeKey(rootOf(json));

function compareNodes(a: JsonNode, b: JsonNode): number {
  const byType = order(TYPE_RANKS[typeName(a)]!, TYPE_RANKS[typeName(b)]!);
  if (byType !== 0) return byType;
  switch (a.type) {
    case JsonType.literal:
      return order(booleanOf(a), booleanOf(b));
    case JsonType.int:
    case JsonType.uint:
    case JsonType.double:
      return compareNumbers(numberOf(a), numberOf(b));
    case JsonType.string:
    case JsonType.opaque:
      return order(stringOf(a), stringOf(b));
    case JsonType.array:
      return compareLists(childrenOf(a), childrenOf(b), compareNodes);
    case JsonType.object:
      return (
        order(childCount(a), childCount(b)) ||
        compareLists(membersOf(a), membersOf(b), compareMembers)
      );
    case JsonType.duration:
      return order(durationOf(a), durationOf(b));
    default:
      return compareTime(timeOf(a), timeOf(b));
  }
}

export function isEqual(a: JsonNode, b: JsonNode, budget: EvalBudget): boolean {
  const rate = a.type !== b.type ? 0 : isContainer(a) ? JSON_BYTE_WORK : 1;
  budget.charge(NODE_WORK + rate * (a.body.length + b.body.length));
  return compareNodes(a, b) === 0;
}

/** `JSON_CONTAINS` */
export function contains(target: JsonNode, candidate: JsonNode, budget: EvalBudget): boolean {
  if (isArray(target)) {
    const listed = isArray(candidate) ? candidate : target;
    budget.charge(NODE_WORK * (1 + childCount(listed)));
    return isArray(candidate)
      ? childrenOf(candidate).every((element) => contains(target, element, budget))
      : childrenOf(target).some((element) => contains(element, candidate, budget));
  }
  if (!isObject(target) || !isObject(candidate)) return isEqual(target, candidate, budget);
  budget.charge(4 * NODE_WORK * (1 + childCount(candidate)) + candidate.body.length);
  return membersOf(candidate).every(([key, value]) => {
    const found = findMember(target, key, budget);
    return found !== undefined && contains(found, value, budget);
  });
}

function compareLists<T>(left: T[], right: T[], compare: (a: T, b: T) => number): number {
  for (let i = 0; i < left.length && i < right.length; i++) {
    const result = compare(left[i]!, right[i]!);
    if (result !== 0) return result;
  }
  return order(left.length, right.length);
}

const compareMembers = ([aKey, a]: JsonMember, [bKey, b]: JsonMember): number =>
  order(aKey, bKey) || compareNodes(a, b);

function compareNumbers(a: number | bigint, b: number | bigint): number {
  if (typeof a === typeof b) return order(a, b);
  const difference = Number(a) - Number(b);
  return Math.abs(difference) < TOLERANCE ? 0 : Math.sign(difference);
}

function nodeKey(node: JsonNode): string {
  switch (node.type) {
    case JsonType.array:
      return `[${childrenOf(node).map(nodeKey).join("")}]`;
    case JsonType.object: {
      const members = membersOf(node).map(
        ([key, value]) => `${key.length}:${key}${nodeKey(value)}`,
      );
      return `{${members.join("")}}`;
    }
    case JsonType.int:
    case JsonType.uint:
    case JsonType.double: {
      const value = numberOf(node);
      return `#${Number.isInteger(value) ? BigInt(value) : value};`;
    }
    default:
      return String.fromCharCode(node.type) + keyFromBytes(node.body);
  }
}

const order = <T>(a: T, b: T): number => (a < b ? -1 : Number(a > b));
