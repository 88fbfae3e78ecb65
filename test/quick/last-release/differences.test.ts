import { equal, is } from "uvu/assert";
import { suite } from "../../harness.ts";
import { type Correction, correctionOf } from "../../rig/last-release/corrections.ts";
import { differences, type Transcript } from "../../rig/last-release/transcript.ts";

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

test("a correction needs its release, its call and its direction", () => {
  const correction: Correction = {
    releases: ["0.13.0"],
    text: "a wrong value was returned",
    matches: ({ newer }) => newer.result === "refusal",
  };
  const isCorrected = (version: string, call: string, before: string, after: string): boolean => {
    const [older, newer] = [
      { call: "get", result: before },
      { call, result: after },
    ];
    const difference = { name: "one", earlier: [], older, newer };
    return correctionOf(version, difference, [correction]) !== undefined;
  };
  is(isCorrected("0.13.0", "get", "value", "refusal"), true);
  is(isCorrected("0.13.0", "put", "value", "refusal"), false);
  is(isCorrected("0.13.0", "get", "refusal", "value"), false);
  is(isCorrected("0.14.0", "get", "value", "refusal"), false);
});

test.run();
