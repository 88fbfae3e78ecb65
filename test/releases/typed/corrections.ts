/** The results of subspaces that later builds have corrected. */
import { isDeepStrictEqual } from "node:util";
import type { Correction } from "../corrections.ts";
import type { Difference, Observation } from "../transcript.ts";

const linesOf = ({ result }: Observation): readonly string[] =>
  Array.isArray(result) ? result.map(String) : [];

const says = (observation: Observation, text: RegExp): boolean =>
  linesOf(observation).some((line) => text.test(line));

const fails = (observation: Observation, text: RegExp = /./): boolean =>
  linesOf(observation).some((line) => line.startsWith("[ 'misuse', ") && text.test(line));

/** The shapes of `schemas.ts` and `fields.ts` that do not reproduce their results. */
const hasTransform = ({ earlier, newer }: Difference): boolean =>
  [...earlier, newer].some(({ call }) => /appended|clock|changed by a check|overlap/.test(call));

const CORRECTIONS: Readonly<Record<string, Correction["matches"]>> = {
  "a refusal of a value named other remedies": ({ older, newer }) =>
    fails(older, /cannot be given|cannot decode/) && fails(newer, /cannot be given|cannot decode/),
  "a value was stored that a read would not return": ({ newer }) =>
    fails(newer, /(JSON|MessagePack) would store|store plain data/),
  "the client guessed which fields were already transformed": (difference) =>
    (hasTransform(difference) || says(difference.older, /have to guess/)) &&
    fails(difference.newer, /needs a version|move the transforms/),
  "a read without a version returned a value that its schema rejects": ({ earlier, newer }) =>
    / (plain|output) /.test(earlier[0]?.call ?? "") &&
    newer.call.startsWith("get with ") &&
    fails(newer, /cannot decode: f\d/),
  "an integer of 64 bits was refused as a number": ({ earlier, older, newer }) =>
    earlier.some(({ call }) => /\dn\b/.test(call)) &&
    fails(older, /cannot decode.*number/) &&
    !fails(newer),
  "a read warned that it inferred a conversion": ({ older, newer }) =>
    says(older, /to infer a conversion/) &&
    isDeepStrictEqual(linesOf(older).slice(1), newer.result),
  "a write erased a field that the schema does not know": ({ older, newer }) =>
    says(older, /has dropped the stored field/) && !says(newer, /^warns/),
  "a value was refused that only lacked a default, or had an unknown field": ({ older, newer }) =>
    fails(older, /if the schema transforms values|changes or rejects its own/) && !fails(newer),
  "a scan ignored a mistake in its options": ({ newer }) =>
    fails(newer, /start must be at most|unknown option "own"/),
};

export const TYPED_CORRECTIONS: readonly Correction[] = Object.entries(CORRECTIONS).map(
  ([text, matches]) => ({ releases: ["0.13.0"], text, matches }),
);
