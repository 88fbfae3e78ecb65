/** `PLANS=200` tries more plans. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { suite } from "../../harness.ts";
import { definitionOf, plans } from "../../rig/sim/plans/generate.ts";
import { judgePlan } from "../../rig/sim/plans/judge.ts";

const test = suite("the downtime of generated plans");

const count = Number(process.env["PLANS"] ?? 3);

test("the report covers the time without a possible quorum, and little more than that without a certain one", async () => {
  const problems: string[] = [];
  let outages = 0;
  const sampled = await fc.sample(fc.noBias(plans), { numRuns: count });
  for (const [i, plan] of sampled.entries()) {
    const judged = await judgePlan(plan, i + 1);
    const named = `${JSON.stringify(definitionOf(plan))} --seed ${i + 1}`;
    problems.push(...judged.problems.map((text) => `${named}: ${text}`));
    outages += Number(judged.hasOutage);
    if (i % 10 === 9)
      console.log(`${i + 1} plans, ${outages} with an outage, ${problems.length} problems`);
  }
  assert.equal(problems, []);
});

test.run();
