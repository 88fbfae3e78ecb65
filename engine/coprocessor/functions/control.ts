/** IF, CASE, IFNULL, COALESCE and ELT. Only the chosen argument is evaluated. */
import type { Call, Evaluator, Signatures } from "../expression/expression.ts";
import { argument, argumentsFrom, signature } from "../expression/signature.ts";
import { makeTime } from "../time/time.ts";
import type { Kind } from "../types/field-type.ts";
import { SCALAR_KINDS, forKinds } from "./families.ts";

export const CONTROL: Signatures = {
  ...forKinds(SCALAR_KINDS, (kind, name) => ({
    [`If${name}`]: signature(kind, (call) => caseWhen(call, kind)),
    [`CaseWhen${name}`]: signature(kind, (call) => caseWhen(call, kind)),
    [`IfNull${name}`]: signature(kind, (call) => coalesce(call, kind)),
    [`Coalesce${name}`]: signature(kind, (call) => coalesce(call, kind)),
  })),
  // Unlike IFNULL, TiDB's COALESCE shows every time with the precision of its result type.
  CoalesceTime: signature("time", (call) => {
    const first = coalesce(call, "time");
    return (columns, row) => {
      const time = first(columns, row);
      return time && makeTime(time.ymd, time.micros, time.type, call.type.decimal);
    };
  }),
  Elt: signature("bytes", (call) => {
    const position = argument(call, 0, "int");
    const choices = argumentsFrom(call, 1, "bytes");
    return (columns, row) => choices[Number(position(columns, row)) - 1]?.(columns, row) ?? null;
  }),
};

/** The arguments are pairs of condition and result, and perhaps a last result. */
function caseWhen(call: Call, kind: Kind): Evaluator {
  const count = call.args.length;
  const branches = Array.from({ length: count >> 1 }, (_, i) => ({
    condition: argument(call, 2 * i, "int"),
    result: argument(call, 2 * i + 1, kind),
  }));
  const otherwise: Evaluator = count % 2 === 1 ? argument(call, count - 1, kind) : () => null;
  return (columns, row) => {
    for (const { condition, result } of branches) {
      if ((condition(columns, row) ?? 0) !== 0) return result(columns, row);
    }
    return otherwise(columns, row);
  };
}

function coalesce<K extends Kind>(call: Call, kind: K): Evaluator<K> {
  const choices = argumentsFrom(call, 0, kind);
  return (columns, row) => {
    for (const choice of choices) {
      const value = choice(columns, row);
      if (value !== null) return value;
    }
    return null;
  };
}
