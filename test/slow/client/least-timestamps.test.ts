import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { MAX_TIMESTAMP, Timestamp } from "../../../engine/base/timestamp.ts";
import { LeastTimestamps } from "../../../client/core/pd/least-timestamps.ts";
import { suite } from "../../harness.ts";

const test = suite("client: least timestamps");

const anyStep = fc.tuple(fc.constantFrom("open", "request", "finish"), fc.nat(99));

test("an interval gets the least timestamp of its requests, in any order of replies", async () => {
  const property = fc.property(fc.array(anyStep, { minLength: 40 }), (steps) => {
    const subject = new LeastTimestamps();
    const models: { least: Timestamp }[] = [];
    const pending: (() => void)[] = [];
    for (const [kind, number] of steps) {
      if (kind === "open") {
        const [interval, model] = [subject.open(), { least: MAX_TIMESTAMP }];
        models.push(model);
        pending.push(() => assert.is(subject.close(interval), model.least));
      } else if (kind === "request") {
        const [newest, earlier, issued] = [subject.newest, [...models], Timestamp(BigInt(number))];
        pending.push(() => {
          subject.record(newest, issued);
          for (const model of earlier) if (issued < model.least) model.least = issued;
        });
      } else pending.splice(number % pending.length, 1)[0]?.();
    }
    for (const finish of pending) finish();
    assert.is(subject.newest, undefined);
  });
  await fc.assert(property, { numRuns: 300 });
});

test.run();
