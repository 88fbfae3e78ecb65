/** Comparisons, IN, FIELD and IS NULL. Strings compare in the collation of the call. */
import { readAs } from "../expression/coercion.ts";
import type { Call, Evaluator, Signature, Signatures } from "../expression/expression.ts";
import { comparatorOf, groupKeyOf, isUnhashed } from "../expression/ordering.ts";
import type { Comparator } from "../expression/ordering.ts";
import { argument, argumentsFrom, operand, signature } from "../expression/signature.ts";
import type { Kind } from "../types/field-type.ts";
import { asSigned } from "../types/integer.ts";
import type { Int } from "../types/integer.ts";
import { ALL_KINDS, SCALAR_KINDS, forKinds } from "./families.ts";

const CANDIDATE_WORK = 32;

export const COMPARISON: Signatures = {
  ...forKinds(ALL_KINDS, (kind, name) => ({
    [`LT${name}`]: comparison(kind, 1, 0, 0),
    [`LE${name}`]: comparison(kind, 1, 1, 0),
    [`EQ${name}`]: comparison(kind, 0, 1, 0),
    [`NE${name}`]: comparison(kind, 1, 0, 1),
    [`GE${name}`]: comparison(kind, 0, 1, 1),
    [`GT${name}`]: comparison(kind, 0, 0, 1),
    [`NullEQ${name}`]: signature("int", (call) => nullSafeEqual(call, kind)),
    [`${name}IsNull`]: signature("int", isNull),
  })),
  ...forKinds(SCALAR_KINDS, (kind, name) => ({
    [`In${name}`]: signature("int", (call) => isIn(call, kind)),
  })),
  ...forKinds(["int", "real", "bytes"], (kind, name) => ({
    [`Field${name}`]: signature("int", (call) => field(call, kind)),
  })),
  Strcmp: comparison("bytes", -1, 0, 1),
};

function comparison(kind: Kind, ifLess: number, ifEqual: number, ifGreater: number): Signature {
  return signature("int", (call) => {
    const [{ column, kind: stored }, { constant, kind: given }] = [
      operand(call, 0),
      operand(call, 1),
    ];
    // The most common condition needs no further calls.
    if (column !== undefined && typeof constant === "number" && stored === kind && given === kind) {
      return (columns, row) => {
        const a = columns[column]![row] as Int | null;
        return a === null ? null : a < constant ? ifLess : a > constant ? ifGreater : ifEqual;
      };
    }
    const [left, right] = [argument(call, 0, kind), argument(call, 1, kind)];
    const compare = comparatorOf(kind, call.type, call.context);
    return (columns, row) => {
      const a = left(columns, row);
      const b = right(columns, row);
      if (a === null || b === null) return null;
      const order = typeof a === "number" && typeof b === "number" ? a - b : compare(a, b);
      return order < 0 ? ifLess : order > 0 ? ifGreater : ifEqual;
    };
  });
}

function nullSafeEqual(call: Call, kind: Kind): Evaluator<"int"> {
  const [left, right] = [argument(call, 0, kind), argument(call, 1, kind)];
  const compare = comparatorOf(kind, call.type, call.context);
  return (columns, row) => {
    const a = left(columns, row);
    const b = right(columns, row);
    return Number(a === null || b === null ? a === b : compare(a, b) === 0);
  };
}

function isNull(call: Call): Evaluator<"int"> {
  const { at } = operand(call, 0);
  return (columns, row) => (at(columns, row) === null ? 1 : 0);
}

/** Literals that are not very long go into a hash set; other candidates are compared one by one. */
function isIn(call: Call, kind: Kind): Evaluator<"int"> {
  const subject = argument(call, 0, kind);
  const keyOf = groupKeyOf(kind, call.type, call.context);
  const compare = comparatorOf(kind, call.type, call.context);
  const literals = new Set<unknown>();
  const others: Evaluator[] = [];
  for (const arg of call.args.slice(1)) {
    const { constant } = arg;
    const key =
      constant === null
        ? null
        : constant !== undefined && arg.kind === kind
          ? keyOf(constant)
          : undefined;
    if (key !== undefined && !isUnhashed(key)) literals.add(key);
    else others.push(readAs(arg, kind, call.context));
  }
  const ifAbsent = literals.has(null) ? null : 0;
  return (columns, row) => {
    const value = subject(columns, row);
    if (value === null) return null;
    if (literals.size > 0 && literals.has(keyOf(value))) return 1;
    call.context.budget.charge(CANDIDATE_WORK * others.length);
    let result = ifAbsent;
    for (const other of others) {
      const candidate = other(columns, row);
      if (candidate === null) result = null;
      else if (compare(value, candidate) === 0) return 1;
    }
    return result;
  };
}

function field(call: Call, kind: Kind): Evaluator<"int"> {
  const subject = argument(call, 0, kind);
  const candidates = argumentsFrom(call, 1, kind);
  // FIELD compares the bits of integers, whatever their signs.
  const compare: Comparator =
    kind === "int"
      ? (a, b) => Number(asSigned(a as Int) !== asSigned(b as Int))
      : comparatorOf<Kind>(kind, call.type, call.context);
  return (columns, row) => {
    const value = subject(columns, row);
    if (value === null) return 0;
    const index = candidates.findIndex((at) => {
      const candidate = at(columns, row);
      return candidate !== null && compare(value, candidate) === 0;
    });
    return index + 1;
  };
}
