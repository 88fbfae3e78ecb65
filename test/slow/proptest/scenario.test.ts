import { readFile } from "node:fs/promises";
import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { type ClientError, connectTxn } from "../../../client/index.ts";
import { SCENARIOS } from "../../../scenarios/index.ts";
import { DEFAULT_OPTIONS, type Options } from "../../../sim/build.ts";
import { type RunResult, runSeed } from "../../../sim/run.ts";
import { recorderOf } from "../../../sim/runs/timeline/recorder.ts";
import { STATUSES } from "../../../sim/runs/timeline/timeline.ts";
import { compileScenario } from "../../../proptest/scenarios/compile.ts";
import { loadScenario } from "../../../cli/sim/scenarios/load.ts";
import { formatReference, parseReference } from "../../../cli/sim/scenarios/reference.ts";
import type { ScenarioDefinition } from "../../../proptest/index.ts";
import { suite } from "../../harness.ts";

const test = suite("scenario definitions");

const SMALL = { cluster: { stores: 1, members: 1 }, duration: "2s" } as const;
const IDLE = { operations: { nothing: () => undefined } };

const run = <State>(
  definition: ScenarioDefinition<State>,
  options: Partial<Options> = {},
): Promise<RunResult> =>
  runSeed(compileScenario({ ...SMALL, ...definition }), "1", drain, {
    ...DEFAULT_OPTIONS,
    ...options,
  });

test("a wrong field is named", () => {
  const crash = (fields: object): object => ({ faults: [{ type: "crash", ...fields }] });
  const cases: readonly (readonly [unknown, string])[] = [
    [[], "the scenario must be an object"],
    [{ fault: [] }, 'unknown field "fault"'],
    [{ duration: 5 }, "duration must be a duration such as"],
    [{ cluster: { stores: 2, replicas: 3 } }, "cluster.replicas must be an integer from 1 to 2"],
    [{ workload: "banks" }, "workload must be one of"],
    [{ workload: { operations: { a: 1 } } }, "workload.operations.a must be a function"],
    [{ plugins: { a: {} } }, "plugins.a must export a function named run"],
    [{ invariants: {} }, "invariants needs workload.operations"],
    [crash({ probability: 30 }), "faults[0].probability must be a number from 0 to 1"],
    [crash({ target: "store 4" }), 'faults[0].target must be from "store 1" to "store 3"'],
    [{ ...crash({ at: "1m" }), duration: "20s" }, "duration must be at least 63s, when faults[0]"],
    [crash({ at: "1s", every: "1s" }), 'faults[0] has both "at" and "every"'],
    [crash({ for: ["2s", "1s"] }), "faults[0].for[1] must be from 2000ms"],
    [crash({ factor: 2 }), 'unknown field "faults[0].factor"'],
  ];
  for (const [definition, start] of cases) {
    assert.throws(
      () => compileScenario(definition),
      (error: Error) => error.message.startsWith(start),
      start,
    );
  }
});

test("a scripted fault hits the leader on time, and another store takes over", async () => {
  const { lines, violation } = await runSeed(await loadScenario("failover", SCENARIOS), "1", drain);
  assert.is(violation, undefined);
  const leaders = lines.filter(({ text }) => text.includes("leads region"));
  const before = leaders.findLast(({ timeUs }) => timeUs < 6e6)?.text.slice(0, 7);
  const faults = lines
    .filter(({ topic }) => topic === "fault")
    .map(({ timeUs, text }) => [timeUs, text]);
  assert.equal(faults, [[6e6, `${before} loses power for 4.000s`]]);
  assert.ok(leaders.some(({ timeUs }) => timeUs > 6e6 && timeUs < 10e6));
});

test("a probability applies to each occurrence", async () => {
  const { lines } = await run({
    workload: IDLE,
    faults: [{ type: "clock-jump", by: "1ms", every: "10ms", probability: 0.3 }],
  });
  const { length } = lines.filter(({ topic }) => topic === "fault");
  assert.ok(length > 40 && length < 80, `${length} of 200`);
});

test("setup, operations and invariants share one state per run", async () => {
  const definition: ScenarioDefinition<{ puts: number }> = {
    state: () => ({ puts: 0 }),
    workload: {
      clients: 1,
      setup: ({ raw }) => raw.put("setup", "done"),
      operations: { put: ({ raw, state }) => raw.put("k", "x".repeat(++state.puts)) },
    },
    invariants: {
      last: async ({ raw, state }) => (await raw.get("k"))?.length === state.puts,
      setup: async ({ raw }) => (await raw.get("setup")) !== undefined,
    },
  };
  const first = await run(definition);
  assert.is(first.violation, undefined);
  assert.is(first.checks.get("invariant"), 2);
  assert.is((await run(definition)).trace, first.trace);
});

test("an invariant with an interval fails while the workload runs", async () => {
  const { violation, virtualUs } = await run({
    duration: "1m",
    workload: IDLE,
    invariants: { never: { every: "1s", check: () => false } },
  });
  assert.equal([violation?.check, violation?.text], ["invariant", '"never": it returned false']);
  assert.ok(virtualUs < 10e6);
});

test("a failure is explained by reads, values, source lines and their cycle", async () => {
  const timeline = recorderOf();
  const { violation } = await run(
    {
      workload: {
        clients: 2,
        setup: ({ txn }) =>
          txn.transaction((t) => t.put("client1", "on").then(() => t.put("client2", "on"))),
        operations: {
          leave: ({ txn, name, sleep }) =>
            txn.transaction(
              async (t) => {
                if (!(await t.get("client1")) || !(await t.get("client2"))) return;
                await sleep(1000);
                await t.delete(name);
              },
              { isolation: "snapshot" },
            ),
        },
      },
      invariants: {
        async "one stays"({ txn }) {
          assert.ok((await txn.get("client1")) ?? (await txn.get("client2")));
        },
      },
    },
    { timeline },
  );
  assert.match(violation?.detail ?? "", /Possible cause.*write skew/);
  assert.match(violation?.detail ?? "", /get client2 = on \(from T\d+\)/);
  assert.match(violation?.detail ?? "", /began at .* in leave \(.*scenario\.test\.[jt]s:\d+\)/);
  assert.is(timeline.operations.at(-1)?.end, "threw");
});

test("an operation that throws, hangs or uses the real world fails the run", async () => {
  const cases: readonly (readonly [() => unknown, RegExp])[] = [
    [() => Promise.reject(new Error("oops")), /operation bad threw: oops/],
    [() => Date.now(), /Date\.now\(\) at .*scenario\.test/],
    [() => readFile(new URL(import.meta.url)), /readFile\(\)/],
    [() => new Promise(() => undefined), /a promise that never settles/],
  ];
  for (const [bad, expected] of cases) {
    const { violation } = await run({ workload: { operations: { bad } } });
    assert.is(violation?.check, "workload");
    assert.match(violation?.text ?? "", expected);
  }
});

test("a client's lane shows its pause, its crash and its restart", async () => {
  const timeline = recorderOf();
  const { violation } = await run(
    {
      workload: { clients: 1, interval: "1ms", operations: { wait: ({ sleep }) => sleep(300) } },
      faults: [
        { type: "pause", target: "client 1", at: "100ms", for: "300ms" },
        { type: "crash", target: "client 1", at: "1s", for: "300ms" },
      ],
    },
    { timeline },
  );
  assert.is(violation, undefined);
  const { node, status } = timeline.statuses.columns;
  // Nodes 0 to 2 are the store, the PD member and the checker.
  assert.equal(
    status.filter((_, row) => node[row] === 3).map((one) => STATUSES[one]),
    ["paused", "up", "down", "up"],
  );
});

test("overrides change a built-in scenario, and a reference keeps any path", async () => {
  const { cluster, safetyMs } = await loadScenario("bank --stores 5 --duration 1.5s", SCENARIOS);
  assert.equal([cluster.stores, safetyMs], [[5], 1500]);
  const reference = { source: "it's $(my) --stores 2.mjs", stores: 4, duration: "2s" };
  assert.equal(parseReference(formatReference(reference.source, reference)), reference);
});

test("operations call the scenario's plugins", async () => {
  const answers = new Set<string>();
  await run({
    plugins: { echo: { run: ({ data }) => data } },
    workload: {
      operations: {
        async echo({ raw }) {
          for await (const { data } of raw.coprocessor("echo", { data: "hello" }))
            answers.add(new TextDecoder().decode(data));
        },
      },
    },
  });
  assert.equal([...answers], ["hello"]);
});

test("close ends the watches of all clients that share a connection, and wakes no crashed one", async () => {
  const ends: string[] = [];
  let watches = 0;
  const { violation } = await run({
    faults: [{ type: "crash", target: "client 1", at: "1s", for: "100ms" }],
    state: () => connectTxn("127.0.0.1:1"),
    workload: {
      clients: 2,
      interval: "10ms",
      operations: {
        async watch({ state: { client, close }, sleep }) {
          if (++watches > 3) return;
          if (watches === 3) void sleep(200).then(close);
          const event = client.watch({ prefix: "k" }).next();
          await event.catch((error: ClientError) => ends.push(error.reason));
        },
      },
    },
  });
  assert.is(violation, undefined);
  assert.equal(ends, ["cancelled", "cancelled"]);
});

test.run();
