import { equal, is } from "uvu/assert";
import { suite } from "../harness.ts";
import { correctionOf } from "./corrections.ts";
import { differences, type Transcript } from "./transcript.ts";

const test = suite("releases/differences");

const caseOf = (...results: readonly unknown[]): Transcript => ({
  one: results.map((result) => ({ call: "get", result })),
});

test("only an added field is no difference", () => {
  const older = { a: [1], b: null };
  equal(differences(caseOf(older), caseOf({ ...older, c: 1 })), []);
  for (const newer of [{ a: [1] }, { ...older, a: [1, 2] }, { ...older, a: ["1"] }, null])
    is(differences(caseOf(older), caseOf(newer)).length, 1);
  for (const other of [{}, caseOf(), caseOf(null, null)])
    is(differences(caseOf(null), other).length, 1);
});

test("a correction needs its release and its direction", () => {
  const isCorrected = (version: string, call: string, before: string, after: string): boolean => {
    const [older, newer] = [before, after].map((line) => ({ call, result: [line] }));
    return (
      correctionOf(version, { name: "one", earlier: [], older: older!, newer: newer! }) !==
      undefined
    );
  };
  const refusal = "[ 'misuse', 'a schema that transforms values needs a version' ]";
  is(isCorrected("0.13.0", "get with clock", "value", refusal), true);
  is(isCorrected("0.13.0", "get with date", "value", refusal), false);
  is(isCorrected("0.13.0", "get with clock", refusal, "value"), false);
  is(isCorrected("0.14.0", "get with clock", "value", refusal), false);
});

test.run();
