import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { hibernation } from "../../../scenarios/hibernation.ts";
import { overlaps } from "../../../scenarios/merges.ts";
import { swarm } from "../../../scenarios/swarm.ts";
import { transitions } from "../../../scenarios/transitions.ts";
import { build, DEFAULT_OPTIONS } from "../../../sim/build.ts";
import { WINDOWS } from "../../../sim/cluster/windows.ts";
import { type Schedule, WHOLE } from "../../../sim/base/decisions/schedule.ts";
import type { HeldWindow } from "../../../sim/faults/held-windows.ts";
import { runSeed } from "../../../sim/run.ts";
import { missedWindows } from "../../../sim/checkers/search/window-coverage.ts";
import { DEFAULTS } from "../../../sim/frontends/proptest/options.ts";
import { scenarioOf } from "../../../sim/frontends/proptest/scenario.ts";
import { DEFAULT_STORE } from "../../../engine/store/defaults.ts";
import { suite } from "../../harness.ts";

const test = suite("sim/reach");

const SEEDS = Array.from({ length: 40 }, (_, i) => String(i));

test("a short run repeats its transition, and every kind of read meets a held window", async () => {
  const strike: HeldWindow = { type: "hold_window", windows: ["uncommitted term"], holdUs: 30_000 };
  const schedule: Schedule = {
    ...WHOLE,
    drawn: ["fault/transfer_leader 1"],
    settings: { variant: "leader transfer" },
    strikes: [{ name: "hold", atUs: 1_500_000, lastsUs: 1_000_000, strike }],
  };
  const { violation, marks, windows } = await runSeed(transitions, "1", drain, {
    ...DEFAULT_OPTIONS,
    schedule,
  });
  assert.is(violation?.text, undefined);
  assert.ok(marks.get("leadership transferred")! >= 10);
  for (const method of ["KvGet", "KvBatchGet", "KvScan", "KvScanLock", "Coprocessor"])
    assert.ok(windows[method]![WINDOWS.indexOf("uncommitted term")]! > 0, method);
  const { list } = missedWindows([windows]);
  assert.match(list, /^flashback: Coprocessor, /m);
  assert.not.match(list, /^uncommitted term: Coprocessor/m);
});

test("locks are resolved while a merge and a snapshot are open", async () => {
  let count = 0;
  for (let seed = 1; seed <= 8 && count === 0; seed++) {
    const { violation, marks } = await runSeed(overlaps, String(seed), drain, {
      ...DEFAULT_OPTIONS,
      untilUs: 9_000_000,
    });
    assert.is(violation?.text, undefined);
    count = marks.get("operations overlap") ?? 0;
  }
  assert.ok(count > 0);
});

test("idle stores skip ticks with the setting, and keep their leaders", async () => {
  const [all, fewer] = await Promise.all(
    [false, true].map(async (skipsTicks) => {
      const schedule: Schedule = { ...WHOLE, drawn: [], settings: { skipsTicks } };
      const { violation, events, marks } = await runSeed(hibernation, "1", drain, {
        ...DEFAULT_OPTIONS,
        schedule,
        untilUs: 20_000_000,
      });
      assert.is(violation?.text, undefined);
      return { events, elections: marks.get("election won") };
    }),
  );
  assert.ok(fewer!.events < 0.95 * all!.events, `${fewer!.events} of ${all!.events}`);
  assert.is(fewer!.elections, all!.elections);
});

test("seeds of the swarm have disasters and small limits, and a schedule that names neither has none", () => {
  const drawn = (schedule: Schedule): readonly number[] => {
    const all = SEEDS.map((seed) => build(swarm, seed, drain, { ...DEFAULT_OPTIONS, schedule }));
    const limits = all.map(({ world }) => world.stores[0]!.config.maxElections! <= 2);
    return [new Set(all.map(({ scenario }) => scenario.disaster)).size, new Set(limits).size];
  };
  assert.equal(drawn(WHOLE), [3, 2]);
  assert.equal(drawn({ ...WHOLE, drawn: [] }), [1, 1]);
});

test("a user's simulation accepts the keys and entries of production", () => {
  const { maxKeyBytes, maxEntryBytes } = DEFAULT_STORE.region;
  for (const seed of SEEDS) {
    const { region } = build(scenarioOf(DEFAULTS), seed, drain, DEFAULT_OPTIONS).world.stores[0]!
      .config;
    assert.equal([region.maxKeyBytes, region.maxEntryBytes], [maxKeyBytes, maxEntryBytes]);
  }
});

test.run();
