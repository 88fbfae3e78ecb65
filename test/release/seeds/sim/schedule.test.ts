/** The explicit schedule of a run repeats that run. */
import { setImmediate as drain } from "node:timers/promises";
import { Encoder } from "@msgpack/msgpack";
import * as assert from "uvu/assert";
import { SCENARIOS } from "../../../../scenarios/index.ts";
import { DEFAULT_OPTIONS, type Options } from "../../../../sim/build.ts";
import {
  decodeSchedule,
  problemOfSchedule,
  type ScheduleFile,
} from "../../../../sim/runs/schedule-file.ts";
import {
  SEEDED_KINDS,
  explicitSchedule,
} from "../../../../sim/base/decisions/explicit-schedule.ts";
import { WHOLE } from "../../../../sim/base/decisions/schedule.ts";
import {
  type DecisionLog,
  createDecisionLog,
} from "../../../../sim/base/decisions/decision-log.ts";
import { CALM } from "../../../../sim/network/network.ts";
import { type RunResult, runSeed } from "../../../../sim/run.ts";
import type { Scenario } from "../../../../sim/runs/scenario.ts";
import { formatLine } from "../../../../sim/base/trace/trace.ts";
import { scheduleText } from "../../../../sim/runs/schedule-text/write.ts";
import { suite } from "../../../harness.ts";
import { normalized, scheduleIn } from "../../../rig/sim/playing.ts";

const test = suite("sim/schedule");

const called = (name: string): Scenario => {
  const scenario = SCENARIOS.find((one) => one.name === name);
  assert.ok(scenario);
  return { ...scenario, safetyMs: 5000 };
};

const run = (scenario: Scenario, options: Partial<Options>): Promise<RunResult> =>
  runSeed(scenario, "3", drain, { ...DEFAULT_OPTIONS, ...options });

const recorded = new Map<string, { drawn: RunResult; decisionLog: DecisionLog }>();

/** The run of a scenario and its decisions, which the tests share. */
async function taken({ name }: Scenario): Promise<{ drawn: RunResult; decisionLog: DecisionLog }> {
  if (!recorded.has(name)) {
    const decisionLog = createDecisionLog();
    const drawn = await run(called(name), { decisionLog });
    assert.is(drawn.violation, undefined);
    recorded.set(name, { drawn, decisionLog });
  }
  return recorded.get(name)!;
}

const storyOf = ({ lines }: RunResult): string => lines.map(formatLine).join("\n");

for (const name of ["crash-storm", "bank", "clock-trouble", "swarm"]) {
  test(`explicit fault events and operations reproduce the log of the seed: ${name}`, async () => {
    const scenario = called(name);
    const { drawn, decisionLog } = await taken(scenario);
    assert.ok(decisionLog.operations.length > 0);
    const again = await run(scenario, { schedule: explicitSchedule(decisionLog) });
    assert.is(storyOf(again), storyOf(drawn));
    const plain = await run(scenario, {});
    assert.is(plain.trace, drawn.trace, "writing down changes nothing");
  });
}

test("fates laid down do what their draws did", async () => {
  const scenario = called("partitions");
  const decisionLog = createDecisionLog(() => true);
  const drawn = await run(scenario, { decisionLog });
  assert.is(drawn.violation, undefined);
  const kinds = explicitSchedule(decisionLog).drawn.filter((kind) => kind !== "net");
  const schedule = {
    ...explicitSchedule(decisionLog),
    drawn: kinds,
    fates: decisionLog.deliveries,
  };
  const again = await run(scenario, { schedule });
  assert.is(storyOf(again), storyOf(drawn));
});

test("a strike that is left out does not happen, and those before it stay as they were", async () => {
  const scenario = called("crash-storm");
  const { drawn: complete, decisionLog } = await taken(scenario);
  const whole = explicitSchedule(decisionLog);
  assert.ok(whole.strikes.length >= 2);
  const left = whole.strikes[whole.strikes.length >> 1];
  assert.ok(left);
  const faultEvents = whole.strikes.filter((one) => one !== left);
  const result = await run(scenario, { schedule: { ...whole, strikes: faultEvents } });
  const before = ({ lines }: RunResult): string[] =>
    lines.filter(({ timeUs }) => timeUs < left.atUs).map(formatLine);
  assert.equal(before(result), before(complete));
  assert.not.equal(storyOf(result), storyOf(complete));
});

test("where nothing is left to the seed nothing happens, and the cluster is as small as it may be", async () => {
  const result = await run(called("partitions"), { schedule: { ...WHOLE, drawn: [] } });
  assert.is(result.violation, undefined);
  assert.equal(result.faults, []);
  const operations = [...result.operations.values()].reduce((sum, { ok }) => sum + ok, 0);
  assert.is(operations, 0);
  assert.is(result.knobs.stores, Math.min(...called("partitions").cluster.stores));
});

const FILE: ScheduleFile = {
  scenario: "partitions",
  seed: "3",
  check: "durability",
  text: "key a is gone",
  failedUs: 2_600_000,
  schedule: {
    drawn: ["clock", "net/store 1>store 2/vote_request"],
    settings: { stores: 5, hibernates: false, network: CALM },
    strikes: [
      {
        name: "fault/crash 1/2",
        atUs: 2_000_000,
        lastsUs: 500_000,
        strike: { type: "crash", machine: "store 1", power: true },
      },
    ],
    operations: [
      { client: "client2", number: 7, atUs: 1_500_000 },
      {
        client: "client3",
        number: 0,
        atUs: 2_500_000,
        choices: { kind: "get", key: "r003", anywhere: true },
        outcomes: ["ok"],
      },
    ],
    fates: [
      { lane: "net/store 1>store 2/append_request", number: 3, held: false, delays: [] },
      { lane: "net/pd 1>store 2/answer Tso", number: 0, held: true, delays: [1500, 2500] },
    ],
    safetyUs: 3_000_000,
  },
};

test("a schedule is read from its file as it was written, strikes of all types among them", async () => {
  const read = scheduleIn(scheduleText(FILE, FILE.text));
  assert.equal(
    { ...read, schedule: normalized(read.schedule) },
    { ...FILE, schedule: normalized(FILE.schedule) },
  );
  const types = new Set<string>();
  const listed = new Set<string>();
  for (const { name, faults, part } of SCENARIOS) {
    // A scenario runs only if it has a kind of fault or of step that the earlier ones lack.
    if (part === undefined && faults.every(({ type }) => listed.has(type))) continue;
    for (const { type } of faults) listed.add(type);
    const decisionLog = createDecisionLog();
    await run(
      { ...called(name), safetyMs: 2500, livenessMs: 1 },
      { decisionLog, untilUs: 2_500_000 },
    );
    const schedule = explicitSchedule(decisionLog);
    for (const { strike: faultEvent } of schedule.strikes) types.add(faultEvent.type);
    const fromText = scheduleIn(scheduleText({ ...FILE, schedule })).schedule;
    assert.equal(normalized(fromText), normalized(schedule), name);
    assert.is(problemOfSchedule(schedule), undefined, name);
  }
  assert.ok(types.size >= 8, [...types].join(" "));
});

test("what is no schedule is refused with the reason", () => {
  const encode = (value: unknown): Uint8Array => new Encoder().encode(value);
  for (const [bytes, reason] of [
    [Uint8Array.of(0xc1), /^not a schedule file$/],
    [encode([1]), /^not a schedule file$/],
    [encode({ type: "rutile schedule", version: 1, ...FILE }), /binary.*release 0\.13\.0/],
  ] as const) {
    const decoded = decodeSchedule(bytes);
    assert.match(decoded.ok ? "" : decoded.reason, reason);
  }
});

test("a schedule in code is refused with its malformed field", () => {
  for (const [change, reason] of [
    [{ drawn: [7] }, /field drawn/],
    [{ settings: { stores: [3] } }, /settings/],
    [{ strikes: [{ name: "x", atUs: "soon", lastsUs: 1, strike: {} }] }, /strikes/],
    [{ operations: [{ client: "a", number: -1, atUs: 0 }] }, /operations/],
    [{ operations: [{ client: "a", number: 1, atUs: 0, choices: 7 }] }, /operations/],
    [{ fates: [{ lane: "net/a>b/c", number: 1, held: false, delays: ["x"] }] }, /message delivery/],
    [{ safetyUs: "soon" }, /safetyUs/],
  ] as const)
    assert.match(problemOfSchedule({ ...FILE.schedule, ...change }) ?? "", reason);
  assert.is(problemOfSchedule({ ...FILE.schedule, settings: { stores: undefined } }), undefined);
});

for (const name of ["crash-storm", "bank"]) {
  test(`settings and operations mean the same where the seed says otherwise: ${name}`, async () => {
    const scenario = called(name);
    const { drawn, decisionLog } = await taken(scenario);
    const again = createDecisionLog();
    const schedule = { ...explicitSchedule(decisionLog), drawn: [], strikes: [] };
    const other = { ...DEFAULT_OPTIONS, schedule, decisionLog: again };
    const result = await runSeed(scenario, "4", drain, other);
    assert.is(result.violation, undefined);
    assert.equal(result.knobs, drawn.knobs);
    const said = new Map(decisionLog.operations.map((one) => [`${one.client}/${one.number}`, one]));
    let kept = 0;
    for (const { client, number, choices } of again.operations) {
      const wanted = said.get(`${client}/${number}`)?.choices ?? {};
      for (const [what, choice] of Object.entries(choices)) {
        if (wanted[what] === undefined) continue;
        assert.is(choice, wanted[what], `${client}/${number}/${what}`);
        kept += 1;
      }
    }
    assert.ok(kept > 100, `${kept} choices`);
  });
}

test("machines, files and clients that there are not are passed over", async () => {
  const faultEvents = [
    { type: "crash", machine: "store 99", power: true },
    { type: "rot", machine: "store 1", file: "table-9999", offset: 0, bit: 1, regardless: false },
    { type: "pause_client", client: "client99" },
    { type: "cut", shape: "isolate", nodes: ["a", "b"], links: [["a", "b"]] },
  ] as const;
  const planned = faultEvents.map((faultEvent, i) => ({
    name: `by hand/${i}`,
    atUs: 1_000_000 * (i + 1),
    lastsUs: 1000,
    strike: faultEvent,
  }));
  const schedule = {
    ...WHOLE,
    drawn: SEEDED_KINDS,
    strikes: planned,
    operations: [{ client: "nobody", number: 1, atUs: 5 }],
    fates: [{ lane: "net/x>y/z", number: 1, held: false, delays: [] }],
  };
  const result = await run(called("partitions"), { schedule });
  assert.is(result.violation, undefined);
  assert.not(result.lines.some(({ topic }) => topic === "fault"));
});

test.run();
