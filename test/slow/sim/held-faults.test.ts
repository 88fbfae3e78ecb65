import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { DEFAULT_OPTIONS } from "../../../sim/build.ts";
import { faultCountsText } from "../../../sim/frontends/batch/fault-counts.ts";
import { EVENT_HANDLED } from "../../../sim/kernel/events.ts";
import { on } from "../../../sim/kernel/run-state.ts";
import type { World } from "../../../sim/kernel/world.ts";
import { type RunResult, runSeed } from "../../../sim/run.ts";
import { suite } from "../../harness.ts";
import { loadDefinition } from "../../rig/sim/deployments.ts";

const test = suite("the faults of a scenario file");

const workload = { type: "registers", clients: 1, interval: "2s" };
const PLAIN = { cluster: { stores: 3, members: 1 }, workload };
const DEPLOYED = { cluster: { stores: 3, members: 1, regions: 1 }, workload };
const fault = (type: string, target: string, at: number, lasts: number, more = {}): object => ({
  type,
  target,
  at: `${at}s`,
  for: `${lasts}s`,
  ...more,
});

const run = async (definition: object | string): Promise<RunResult> =>
  runSeed(await loadDefinition(definition), "1", drain);

/** The seconds at which `holds` changes. */
async function periodOf(
  definition: object | string,
  holds: (world: World) => boolean,
): Promise<unknown[]> {
  const scenario = await loadDefinition(definition);
  const changesUs: number[] = [];
  let fromUs = 0;
  const watch = (world: World): void =>
    void on(world, EVENT_HANDLED, (_, event) => {
      // A held fault acts right after the event that has undone it, and before the next turn.
      if (event.type !== "turn" || world.phase !== "safety") return;
      fromUs = world.trace.originUs;
      if (holds(world) !== (changesUs.length % 2 === 1)) changesUs.push(world.timeUs);
    });
  const checkers = [...(scenario.checkers ?? []), watch];
  const { violation } = await runSeed({ ...scenario, checkers }, "1", drain, DEFAULT_OPTIONS);
  assert.is(violation?.text, undefined);
  return changesUs.map((us) => Math.round((us - fromUs) / 1e6)).filter((second) => second >= 1);
}

const isStopped =
  (store: number) =>
  (world: World): boolean =>
    world.stores[store - 1]!.status !== "up";

test("a fault holds for its whole period, whatever overlaps it", async () => {
  const often = { target: "store 2", every: "700ms", for: "200ms" };
  const diskOf = (world: World) => world.stores[1]!.disk.model;
  const cases: readonly (readonly [object[], (world: World) => boolean])[] = [
    [[fault("pause", "store 2", 2, 2), fault("pause", "store 2", 3, 3)], isStopped(2)],
    [[fault("pause", "store 2", 2, 4), fault("crash", "store 2", 3, 1)], isStopped(2)],
    [[fault("crash", "store 2", 2, 2), fault("power-loss", "store 2", 3, 3)], isStopped(2)],
    [[fault("crash", "store 2", 2, 2), fault("pause", "store 2", 3, 3)], isStopped(2)],
    [
      [fault("full-disk", "store 2", 2, 2), fault("full-disk", "store 2", 3, 3)],
      (world) => diskOf(world).capacityBytes < Number.MAX_SAFE_INTEGER,
    ],
    [
      [
        fault("slow-disk", "store 2", 2, 4, { factor: 9 }),
        { type: "slow-disk", factor: 2, ...often },
      ],
      (world) => diskOf(world).slowdown === 9,
    ],
  ];
  for (const [faults, holds] of cases)
    assert.equal(
      await periodOf({ ...PLAIN, duration: "7s", faults }, holds),
      [2, 6],
      JSON.stringify(faults),
    );
});

test("neither a fault nor a step ends the other early, and a store that is added meanwhile is struck", async () => {
  const restart = (lasts: string): object => ({
    type: "restart",
    target: "store 2",
    at: "2s",
    for: lasts,
    force: true,
  });
  const cases = [
    [restart("2s"), fault("pause", "host 2", 3, 3)],
    [restart("4s"), fault("crash", "host 2", 3, 1)],
  ] as const;
  for (const [step, one] of cases) {
    const definition = { ...DEPLOYED, duration: "8s", steps: [step], faults: [one] };
    assert.equal(await periodOf(definition, isStopped(2)), [2, 6], JSON.stringify(one));
  }
  const steps = [{ type: "add-store", host: "2", at: "2s" }];
  const adding = {
    ...DEPLOYED,
    duration: "8s",
    steps,
    faults: [fault("power-loss", "host 2", 1, 4)],
  };
  assert.equal(await periodOf(adding, isStopped(4)), [5]);
});

test("a client stays paused when it restarts after a crash", async () => {
  const faults = [fault("crash", "client 1", 2, 2), fault("pause", "client 1", 3, 3)];
  const { lines } = await run(`export default {
    ...${JSON.stringify({ cluster: PLAIN.cluster, duration: "8s", faults })},
    workload: { clients: 1, interval: "50ms", operations: { tell: ({ note }) => note("runs") } },
  }`);
  const fromUs = lines.find(({ topic }) => topic === "fault")!.timeUs;
  const next = lines.find(({ text, timeUs }) => text.endsWith("runs") && timeUs > fromUs)!;
  assert.is(Math.floor((next.timeUs - fromUs) / 1e6), 4);
});

test("a plan whose fault cannot hold is refused, and one without a duration is long enough", async () => {
  const zones = { a: {}, b: {} };
  const added = { cluster: { zones }, steps: [{ type: "add-store", zone: "a", at: "5s" }] };
  const link = (more: object): object => ({
    cluster: { zones },
    faults: [{ target: ["zone a", "zone b"], ...more }],
  });
  const cases: readonly (readonly [object, string])[] = [
    [
      { duration: "20s", faults: [fault("crash", "store", 10, 11)] },
      "duration must be at least 21s, when faults[0] (crash of store) may end",
    ],
    [
      { duration: "20s", faults: [{ type: "clock-jump", by: "1s", at: ["1s", "20s"] }] },
      "duration must be over 20s, when faults[0]",
    ],
    [
      { ...added, faults: [fault("pause", "store 3", 4, 9)] },
      "faults[0] may begin at 4s, but store 3 is added only at 5s",
    ],
    [{ faults: [fault("crash", "store", 1, 86_000)] }, "must end within 23h"],
    [link({ type: "cut-link", target: "zone a" }), "target must be two different zones"],
    [link({ type: "slow-link" }), 'needs a "delay", a "loss" or both'],
    [link({ type: "slow-link", loss: 5 }), "loss must be a number from 0 to 1"],
    [{ faults: [{ type: "cut-link" }] }, "needs two cluster.zones"],
    [{ faults: [fault("crash", "store", 10, 5)] }, "runs for 20s"],
    [{ faults: [fault("crash", "store", 10, 30)] }, "runs for 41s"],
    [{ ...added, faults: [{ type: "crash", at: ["1s", "5m"], for: "forever" }] }, "runs for 320s"],
  ];
  for (const [definition, text] of cases) {
    const outcome = await loadDefinition(definition).then(
      ({ safetyMs }) => `runs for ${safetyMs / 1000}s`,
      (error: Error) => error.message,
    );
    assert.ok(outcome.includes(text), `${text}: ${outcome}`);
  }
});

test("a seed fails if a fault with at finds no target, and runs on if it has had to wait", async () => {
  const single = { cluster: { stores: 1, members: 1 }, workload, duration: "3s" };
  const never = await run({ ...single, faults: [fault("crash", "follower", 1, 1)] });
  assert.match(
    never.violation!.text,
    "faults[0], crash of follower, has not happened: no such node",
  );
  const { lines, violation } = await run({ ...single, faults: [fault("pause", "leader", 0, 3)] });
  const timeOf = (text: string): number => lines.find((line) => line.text.includes(text))!.timeUs;
  assert.equal([violation, timeOf("faults end") - timeOf("is paused")], [undefined, 3_000_000]);
  const removed = await run({
    ...DEPLOYED,
    cluster: { ...DEPLOYED.cluster, replicas: 2 },
    duration: "32s",
    steps: [{ type: "remove-store", target: "store 3", at: "0s" }],
    faults: [fault("crash", "store 3", 30, 1)],
  });
  assert.match(removed.violation!.text, "has not happened: store 3 has been removed");
});

test("the report counts the faults that have missed", async () => {
  const { progress, violation } = await run({
    ...PLAIN,
    duration: "4s",
    faults: [
      { type: "crash", target: "store 1", every: "1500ms", for: "2s" },
      fault("pause", "store 2", 1, 1, { probability: 0 }),
    ],
  });
  assert.is(violation, undefined);
  assert.match(
    faultCountsText([progress]),
    /^faults\[0\], crash of store 1: struck 1 time; missed 1 time \(/,
  );
  assert.match(
    faultCountsText([progress, progress]),
    "pause of store 2: was left out 2 times by its probability; never happened in 2 seeds",
  );
});

test("own operations without answers stall a scenario and fail a deployment, also if they catch their errors", async () => {
  const cases = [
    [{}, "", "3s", [true, undefined]],
    [{ bounds: {} }, ".catch(() => {})", "3s", [true, "progress of the operations"]],
    [{ bounds: {} }, "", "1s", [false, undefined]],
  ] as const;
  for (const [fields, handler, lasts, expected] of cases) {
    const faults = [{ type: "partition", target: "client 1", at: "0s", for: lasts }];
    const plan = { cluster: { stores: 1, members: 1 }, duration: "3s", faults, ...fields };
    const put = `({ txn }) => txn.put("k", "v", { timeoutMs: 300 })${handler}`;
    const { progress, violation } = await run(`export default {
      ...${JSON.stringify(plan)},
      workload: { clients: 1, operations: { put: ${put} } },
    }`);
    assert.equal([progress.stalled, violation?.check], expected);
  }
});

test("an operation that outlasts the duration does not stall a deployment while it gets answers", async () => {
  const { progress, violation } = await run(`export default {
    cluster: { stores: 1, members: 1, regions: 1 },
    duration: "1s",
    workload: { clients: 1, operations: { async session({ txn, sleep }) {
      for (let i = 0; i < 40; i++) await txn.put("k", "v").then(() => sleep(30));
    } } },
  }`);
  assert.equal([progress.stalled, violation?.check], [false, undefined]);
});

test.run();
