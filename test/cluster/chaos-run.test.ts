/** One run of `rutile chaos` in this process, with real nodes. */
import { mock } from "node:test";
import * as assert from "uvu/assert";
import { DEFAULT_SETTINGS } from "../../chaos/cluster/settings.ts";
import { Injection } from "../../chaos/faults/injection.ts";
import { Run } from "../../chaos/run.ts";
import { suite } from "../harness.ts";

const test = suite("cluster/chaos-run");

const HOUR_MS = 3_600_000;

test("the time that the report of a failure takes is no suspension", async () => {
  const run = new Run(
    {
      program: [process.execPath, "-e", "process.exit(1)"],
      setup: undefined,
      check: undefined,
      timeoutMs: HOUR_MS,
      variables: {},
      settings: DEFAULT_SETTINGS,
    },
    { size: { stores: 1, members: 1 }, draw: undefined, outputMode: "kept", onActed: undefined },
  );
  const result = mock.method(Injection.prototype, "result", function (this: Injection) {
    result.mock.restore();
    mock.method(Date, "now", () => performance.timeOrigin + performance.now() + HOUR_MS);
    return this.result(true);
  });
  const { failure, suspendedMs } = await run.perform().finally(() => mock.restoreAll());
  assert.is(failure?.problem, "exited with status 1");
  assert.ok(suspendedMs < HOUR_MS / 2, `${suspendedMs} ms`);
});

test.run();
