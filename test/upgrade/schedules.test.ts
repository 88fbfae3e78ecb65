/** A schedule of each release runs with all its faults and operations on today's engine. */
import { readFileSync } from "node:fs";
import { setImmediate as drain } from "node:timers/promises";
import { decode } from "@msgpack/msgpack";
import * as assert from "uvu/assert";
import { LATEST_LEVEL } from "../../engine/base/features.ts";
import { SCENARIOS } from "../../scenarios/index.ts";
import { DEFAULT_OPTIONS } from "../../sim/build.ts";
import { createDecisionLog } from "../../sim/base/decisions/decision-log.ts";
import { laidDown } from "../../sim/base/decisions/laid-down.ts";
import type { Schedule } from "../../sim/base/decisions/schedule.ts";
import { runSeed } from "../../sim/run.ts";
import { byName } from "../../sim/runs/scenario.ts";
import type { ScheduleFile } from "../../sim/runs/schedule-file.ts";
import { suite } from "../harness.ts";
import { scheduleIn } from "../sim/playing.ts";

const test = suite("upgrade/schedules");

const namesOf = ({ strikes, operations }: Schedule): string[] =>
  [
    ...strikes.map(({ name }) => name),
    ...operations.map((one) => `${one.client} ${one.number}`),
  ].sort();

/**
 * The faults before the end, and the clients. A busy client may not reach its last operations.
 * Damage names a table, which today's run need not have, so one strike of such a fault suffices.
 */
const startedIn = ({ strikes, operations, safetyUs = Infinity }: Schedule): string[] =>
  [
    ...new Set(
      strikes
        .filter(({ atUs }) => atUs < safetyUs)
        .map(({ name, strike }) => ("file" in strike ? name.replace(/\/\d+$/, "") : name)),
    ),
    ...new Set(operations.map(({ client }) => client)),
  ].sort();

for (const release of ["0.1.0", "0.2.0", "0.3.0", "0.4.0"]) {
  test(`a schedule of ${release} runs whole at the latest level`, async () => {
    const path = new URL(`../../../test/upgrade/schedules/${release}.schedule`, import.meta.url);
    const bytes = readFileSync(path);
    const saved = namesOf((decode(bytes) as ScheduleFile).schedule);
    const { scenario, seed, schedule } = scheduleIn(bytes);
    assert.equal(namesOf(schedule), saved);
    const decisionLog = createDecisionLog();
    const options = { ...DEFAULT_OPTIONS, schedule, decisionLog };
    const { violation, knobs } = await runSeed(byName(SCENARIOS, scenario), seed, drain, options);
    assert.is(violation?.text, undefined);
    assert.equal([knobs.featureLevel, knobs.productionTimers], [LATEST_LEVEL, false]);
    // Shrinking has removed members from a cluster, and left faults that name them.
    const strikes = schedule.strikes.filter(
      ({ strike }) => Number(/"pd (\d)"/.exec(JSON.stringify(strike))?.[1] ?? 0) <= knobs.members,
    );
    const [planned, made] = [startedIn({ ...schedule, strikes }), startedIn(laidDown(decisionLog))];
    assert.ok(planned.length > 0);
    assert.equal(made, planned);
  });
}

test.run();
