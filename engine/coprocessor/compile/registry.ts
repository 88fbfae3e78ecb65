/** All scalar functions, by the number of their signature. */
import { assert } from "../../base/assert.ts";
import { ScalarFuncSig } from "../../protocol/gen/tipb.ts";
import { ARITHMETIC } from "../functions/arithmetic.ts";
import { CASTS } from "../functions/casts.ts";
import { COMPARISON } from "../functions/comparison.ts";
import { CONTROL } from "../functions/control.ts";
import { DATE_ARITHMETIC } from "../functions/date-arithmetic.ts";
import { HASHES } from "../functions/hashes.ts";
import { JSON_CASTS } from "../functions/json-casts.ts";
import { JSON_FUNCTIONS } from "../functions/json.ts";
import { LOGIC } from "../functions/logic.ts";
import { MATHEMATICS } from "../functions/mathematics.ts";
import { PATTERNS } from "../functions/patterns.ts";
import { STRINGS } from "../functions/strings.ts";
import { TIME_CASTS } from "../functions/time-casts.ts";
import { TIME_FUNCTIONS } from "../functions/time.ts";
import { UUIDS } from "../functions/uuid.ts";
import { VECTOR_FUNCTIONS } from "../functions/vector.ts";
import type { Signature, Signatures } from "../expression/expression.ts";
import { type Rate, rateOf } from "../evaluation/work.ts";

export interface NamedSignature extends Signature {
  readonly name: string;
  readonly rate: Rate | undefined;
}

const GROUPS: readonly Signatures[] = [
  ARITHMETIC,
  CASTS,
  COMPARISON,
  CONTROL,
  DATE_ARITHMETIC,
  HASHES,
  JSON_CASTS,
  JSON_FUNCTIONS,
  LOGIC,
  MATHEMATICS,
  PATTERNS,
  STRINGS,
  TIME_CASTS,
  TIME_FUNCTIONS,
  UUIDS,
  VECTOR_FUNCTIONS,
];

const NUMBERS: Readonly<Record<string, number>> = ScalarFuncSig;

const REGISTRY: ReadonlyMap<number, NamedSignature> = new Map(
  GROUPS.flatMap((group) => Object.entries(group)).map(([name, signature]) => {
    const number = NUMBERS[name];
    assert(number !== undefined, `${name} is a signature of tipb`);
    return [number, { name, rate: rateOf(name), ...signature }];
  }),
);

export const findSignature = (number: number): NamedSignature | undefined => REGISTRY.get(number);
