/** A text schedule of each release runs with all its faults and operations on today's engine. */
import { readFileSync } from "node:fs";
import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { LATEST_LEVEL } from "../../../../engine/base/features.ts";
import { tableFile } from "../../../../engine/storage/table/file.ts";
import { SCENARIOS } from "../../../../scenarios/index.ts";
import { DEFAULT_OPTIONS } from "../../../../sim/build.ts";
import { createDecisionLog } from "../../../../sim/base/decisions/decision-log.ts";
import { explicitSchedule } from "../../../../sim/base/decisions/explicit-schedule.ts";
import type { Schedule } from "../../../../sim/base/decisions/schedule.ts";
import { tablesOf } from "../../../../sim/checkers/named-tables.ts";
import { DAMAGE, damage, type DamageFaultEvent } from "../../../../sim/faults/rot.ts";
import type { StoreMachine } from "../../../../sim/kernel/world.ts";
import { runSeed } from "../../../../sim/run.ts";
import { byName } from "../../../../sim/runs/scenario.ts";
import { suite } from "../../../harness.ts";
import { scheduleIn } from "../../../rig/sim/playing.ts";
import { releasesSince } from "../../../rig/upgrade/fixture.ts";

const test = suite("upgrade/schedules");

const namesOf = ({ strikes, operations }: Schedule): string[] =>
  [
    ...strikes.map(({ name }) => name),
    ...operations.map((one) => `${one.client} ${one.number}`),
  ].sort();

/** Reads the names without the simulator's loader. */
function savedNames(bytes: Buffer): string[] {
  const text = bytes.toString();
  const faults = [...text.matchAll(/s {2}fault .* named "?([^"\n]+)/g)].map(([, name]) => name!);
  const operations = [...text.matchAll(/s {2}client(\d+) operation (\d+)/g)];
  return [...faults, ...operations.map(([, id, number]) => `client${id} ${number}`)].sort();
}

/** The faults before the end, and the clients. A busy client may not reach its last operations. */
const startedIn = ({ strikes, operations, safetyUs = Infinity }: Schedule): string[] =>
  [
    ...strikes.filter(({ atUs }) => atUs < safetyUs).map(({ name }) => name),
    ...new Set(operations.map(({ client }) => client)),
  ].sort();

/** Damage names a byte of a table, which a running store of today's engine need not have. */
function lacksTarget(stores: readonly StoreMachine[], event: DamageFaultEvent): boolean {
  const store = stores.find(({ name }) => name === event.machine);
  if (store?.state === undefined) return false;
  const table = tablesOf(store).find(({ number }) => tableFile(number) === event.file);
  return event.offset >= (table?.size ?? 0);
}

/** Adds to `found` the damage that has no target during `run`. */
function noteLacking<T>(found: Set<unknown>, run: () => Promise<T>): Promise<T> {
  DAMAGE.inject = (world, event) => {
    if (lacksTarget(world.stores, event)) found.add(event);
    return damage(world, event);
  };
  return run().finally(() => (DAMAGE.inject = damage));
}

for (const release of releasesSince("0.8.0")) {
  test(`a schedule of ${release} runs whole at the latest level`, async () => {
    const path = new URL(
      `../../../../../test/fixtures/releases/schedules/${release}.schedule`,
      import.meta.url,
    );
    const bytes = readFileSync(path);
    const { scenario, seed, schedule } = scheduleIn(bytes);
    assert.equal(namesOf(schedule), savedNames(bytes));
    const decisionLog = createDecisionLog();
    const options = { ...DEFAULT_OPTIONS, schedule, decisionLog };
    const lacking = new Set<unknown>();
    const { violation, knobs, withheld } = await noteLacking(lacking, () =>
      runSeed(byName(SCENARIOS, scenario.split(" --")[0]!), seed, drain, options),
    );
    assert.is(violation?.text, undefined);
    assert.is(knobs.featureLevel, LATEST_LEVEL);
    assert.not(knobs.productionTimers);
    // The simulator takes no machine from a new region, and a split may now end at another time.
    const isLossWithheld = [...withheld.keys()].some((one) => one.startsWith("lose_machine: "));
    // Shrinking has removed members from a cluster, and left faults that name them.
    const strikes = schedule.strikes.filter(
      ({ strike }) =>
        !lacking.has(strike) &&
        !(isLossWithheld && strike.type === "lose_machine") &&
        Number(/"pd (\d)"/.exec(JSON.stringify(strike))?.[1] ?? 0) <= knobs.members,
    );
    const [planned, made] = [
      startedIn({ ...schedule, strikes }),
      startedIn(explicitSchedule(decisionLog)),
    ];
    assert.ok(planned.length > 0);
    assert.equal(made, planned);
    // Not all of its damage may lack a target.
    const damaging = strikes.filter(({ strike }) => "file" in strike);
    assert.is(
      damaging.length > 0,
      schedule.strikes.some(({ strike }) => "file" in strike),
    );
  });
}

test.run();
