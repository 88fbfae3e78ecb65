/** Typed ways to define a signature. They check the number and kinds of arguments. */
import { invalid } from "../types/errors.ts";
import type { FieldType, Kind } from "../types/field-type.ts";
import type { Value, ValueOf } from "../types/value.ts";
import { readAs } from "./coercion.ts";
import type { Call, Evaluator, Expression, Signature } from "./expression.ts";

/** For a function that prepares something per call, takes NULLs or skips arguments. */
export function signature<R extends Kind>(kind: R, build: (call: Call) => Evaluator<R>): Signature {
  return { kind, build };
}

export function argument<K extends Kind>(call: Call, index: number, kind: K): Evaluator<K> {
  return readAs(operand(call, index), kind, call.context);
}

/** All arguments from `start` on. */
export function argumentsFrom<K extends Kind>(call: Call, start: number, kind: K): Evaluator<K>[] {
  return call.args.slice(start).map((arg) => readAs(arg, kind, call.context));
}

export const argumentType = (call: Call, index: number): FieldType => operand(call, index).type;

export function operand(call: Call, index: number): Expression {
  const arg = call.args[index];
  if (arg === undefined) throw invalid(`${call.name} needs at least ${index + 1} arguments`);
  return arg;
}

/** Returns NULL if an argument is NULL, as do `binary` and `ternary`. */
export function unary<A extends Kind, R extends Kind>(
  a: A,
  result: R,
  apply: (a: ValueOf[A], call: Call) => Value<R>,
): Signature {
  return signature(result, (call) => {
    const first = argument(call, 0, a);
    return (columns, row) => {
      const x = first(columns, row);
      return x === null ? null : apply(x, call);
    };
  });
}

export function binary<A extends Kind, B extends Kind, R extends Kind>(
  a: A,
  b: B,
  result: R,
  apply: (a: ValueOf[A], b: ValueOf[B], call: Call) => Value<R>,
): Signature {
  return signature(result, (call) => {
    const first = argument(call, 0, a);
    const second = argument(call, 1, b);
    return (columns, row) => {
      const x = first(columns, row);
      const y = second(columns, row);
      return x === null || y === null ? null : apply(x, y, call);
    };
  });
}

export function ternary<A extends Kind, B extends Kind, C extends Kind, R extends Kind>(
  a: A,
  b: B,
  c: C,
  result: R,
  apply: (a: ValueOf[A], b: ValueOf[B], c: ValueOf[C], call: Call) => Value<R>,
): Signature {
  return signature(result, (call) => {
    const first = argument(call, 0, a);
    const second = argument(call, 1, b);
    const third = argument(call, 2, c);
    return (columns, row) => {
      const x = first(columns, row);
      const y = second(columns, row);
      const z = third(columns, row);
      return x === null || y === null || z === null ? null : apply(x, y, z, call);
    };
  });
}

/** Chooses or prepares a signature once per call. */
export function prepared(kind: Kind, prepare: (call: Call) => Signature): Signature {
  return { kind, build: (call) => prepare(call).build(call) };
}
