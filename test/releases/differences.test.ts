import { equal, is } from "uvu/assert";
import { suite } from "../harness.ts";
import { correctionOf } from "./corrections.ts";
import { differences, REFUSED, type Transcript } from "./transcript.ts";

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

test("a correction needs its release, its direction and the promised result", () => {
  const isCorrected = (version: string, call: string, before: unknown, after: unknown): boolean => {
    const older = { call, result: before, promised: "right" };
    const difference = { name: "one", earlier: [], older, newer: { ...older, result: after } };
    return correctionOf(version, difference) !== undefined;
  };
  is(isCorrected("0.5.0", "put", REFUSED, "right"), true);
  is(isCorrected("0.5.0", "put", REFUSED, "wrong"), false);
  is(isCorrected("0.6.0", "put", "right", REFUSED), false);
  for (const call of ["rename a", "read after a change of a", "transform in place a"]) {
    is(isCorrected("0.7.0", call, "wrong", "right"), true);
    is(isCorrected("0.7.0", call, "right", REFUSED), false);
  }
  is(isCorrected("0.7.0", "pass on an instance of a", "wrong", "right"), false);
  const warning = 'warns: a read of key "a" has dropped the stored field "b"';
  is(isCorrected("0.11.0", "put", ["bytes"], [warning, "bytes"]), true);
  is(isCorrected("0.11.0", "put", ["bytes"], [warning, "other bytes"]), false);
  is(isCorrected("0.11.0", "get", ["value"], [warning, "value"]), false);
  const line = "ctl config set max-replicas 1";
  is(isCorrected("0.6.0", line, { status: 4 }, { status: 0 }), true);
  is(isCorrected("0.6.0", line, { status: 0 }, { status: 4 }), false);
  is(isCorrected("0.5.0", line, { status: 4 }, { status: 0 }), false);
});

test.run();
