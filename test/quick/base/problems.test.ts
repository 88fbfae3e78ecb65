import { equal, is } from "uvu/assert";
import type { LogEffect } from "../../../engine/base/log.ts";
import { describeProblems, NO_PROBLEMS, withProblem } from "../../../engine/base/problems.ts";
import { suite } from "../../harness.ts";

const test = suite("base/problems");

const at = (seconds: number) => ({ monotonicMs: seconds * 1000, wallMs: 0 });

test("a problem is logged after its grace period, once a minute, for four subjects at most", () => {
  const effects: LogEffect[] = [];
  let known = NO_PROBLEMS;
  for (let second = 0; second < 100; second++) {
    for (let region = 1; region <= 10; region++) {
      const problem = {
        message: "stuck",
        subject: `region ${region}`,
        cause: "why",
        graceMs: 20_000,
      };
      known = withProblem(known, problem, { now: at(second), effects });
    }
    is(describeProblems(known, at(second)).length, second < 20 ? 0 : 4);
  }
  equal(
    effects.map(({ fields }) => fields["seconds"]),
    [20, 20, 20, 20, 80, 80, 80, 80],
  );
  is(describeProblems(known, at(100))[0], "stuck: region 1: why");
  equal(describeProblems(known, at(160)), []);
});

test("a problem that is logged at its first observation has no duration", () => {
  const effects: LogEffect[] = [];
  const problem = { message: "timed out", subject: "region 1", cause: "why", graceMs: 0 };
  withProblem(NO_PROBLEMS, problem, { now: at(18), effects });
  equal(effects[0]?.fields, { subject: "region 1", cause: "why" });
});

test.run();
