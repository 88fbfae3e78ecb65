import fc from "fast-check";
import { suite } from "../harness.ts";
import { Chaos } from "./chaos.ts";
import type { Event } from "./chaos.ts";

const test = suite("raft: random schedules");

/** `FC_SEED` and `FC_RUNS` set the seed and the number of runs. */
const seed = Number(process.env["FC_SEED"] ?? 2014);
const numRuns = Number(process.env["FC_RUNS"] ?? 12);

const events: fc.Arbitrary<Event[]> = fc.array(
  fc.tuple(fc.nat({ max: 959 }), fc.nat({ max: 0xffff })),
  { minLength: 400, maxLength: 1500, size: "max" },
);

const small = {
  leaseMs: 700,
  maxAppendBytes: 60,
  maxApplyBytes: 60,
  maxInflightMessages: 3,
  maxInflightBytes: 150,
};

test("a group is safe and recovers when one or two of three peers lose their data", () => {
  fc.assert(
    fc.property(events, (life) => {
      const chaos = new Chaos({ voters: 3, config: small });
      for (const event of life) chaos.happen(event);
      chaos.recover();
    }),
    { includeErrorInReport: true, seed, numRuns, endOnFailure: true },
  );
});

test.run();
