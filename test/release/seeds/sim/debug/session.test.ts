import { readFileSync } from "node:fs";
import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { calm as wholeCalm } from "../../../../../scenarios/calm.ts";
import { SCENARIOS } from "../../../../../scenarios/index.ts";
import * as idMap from "../../../../../engine/base/id-map.ts";
import type { RaftState } from "../../../../../engine/raft/state.ts";
import { momentAt, timeAt } from "../../../../../sim/runs/event-log.ts";
import type { Look } from "../../../../../sim/frontends/debug/look.ts";
import { answer, promptOf } from "../../../../../sim/frontends/debug/commands.ts";
import {
  branchOf,
  type Debugger,
  debuggerOf,
} from "../../../../../sim/frontends/debug/branches.ts";
import { sessionOf } from "../../../../../sim/frontends/debug/session.ts";
import { differenceLines, differences } from "../../../../../sim/frontends/debug/show.ts";
import { wholeRun } from "../../../../../sim/base/decisions/schedule.ts";
import { DEFAULT_OPTIONS } from "../../../../../sim/build.ts";
import { runSeed } from "../../../../../sim/run.ts";
import type { Scenario } from "../../../../../sim/runs/scenario.ts";
import { suite } from "../../../../harness.ts";
import { replicasOf } from "../../../../../sim/cluster/replicas.ts";
import type { Violation } from "../../../../../sim/kernel/violation.ts";

const test = suite("sim/debug/session");

/** Nobody looks at anything later than 4 s, or at more than a few calls. */
const calm = {
  ...wholeCalm,
  workload: { ...wholeCalm.workload, thinkMs: 200 },
  safetyMs: 4500,
};
const started = (): Promise<Debugger> => debuggerOf(() => sessionOf(calm, "1", drain));

test("going back shows what was shown on the way forth", async () => {
  const session = await started();
  await answer(session, "goto 1500");
  const then = [await answer(session, "nodes"), await answer(session, "where")];
  await answer(session, "goto 3s");
  assert.is.not(await answer(session, "nodes"), then[0]);
  await answer(session, "goto 1500");
  assert.equal([await answer(session, "nodes"), await answer(session, "where")], then);
});

test("the debugger runs only as far as its commands need", async () => {
  const session = await started();
  await answer(session, "step 10");
  assert.is(branchOf(session).session.world.events, 10);
  await answer(session, "back 4");
  assert.is(branchOf(session).session.world.events, 10);
  assert.is(branchOf(session).session.at, 6);
});

const lookOf = (status: string, groups: Readonly<Record<string, object>>): Look => ({
  server: new Map([["status", status]]),
  groups: new Map(
    Object.entries(groups).map(([group, fields]) => [group, new Map(Object.entries(fields))]),
  ),
});

test("a difference names what changed, and no others, in a line for each group", () => {
  const before = lookOf("up", {
    "region 2": { done: "6", term: "1", vote: "3" },
    "region 7": { done: "4" },
  });
  const after = lookOf("down", { "region 2": { done: "8", term: "2", vote: "3" } });
  const lines = differences("store 1", before, after).flatMap((one) => differenceLines(one));
  assert.equal(lines, [
    "store 1: status up → down",
    "store 1 region 7: gone",
    "store 1 region 2: done 6 → 8, term 1 → 2",
  ]);
  assert.equal(differences("store 1", before, before), []);
  const [came] = differences("store 1", lookOf("down", {}), after);
  assert.equal(came, { of: "store 1 region 2", fields: ["new", "done 8", "term 2", "vote 3"] });
});

test("a difference goes on in the next line, and is cut only where one field is longer", () => {
  const fields = ["term 1 → 2", "vote 0 → 3", `range ${"x".repeat(40)}`];
  assert.equal(differenceLines({ of: "store 1 region 2", fields }, 34), [
    "store 1 region 2: term 1 → 2,",
    "    vote 0 → 3,",
    `    range ${"x".repeat(23)}…`,
  ]);
});

test("a server is shown with its clocks, its disk and a row for each of its groups", async () => {
  const debug = await started();
  await answer(debug, "goto 3s");
  const [title = "", ...lines] = (await answer(debug, "node store 1")).trim().split("\n");
  assert.match(title, /^store 1, at \d+ ms of its monotonic clock$/);
  const [own, [header = "", ...rows]] = [lines.slice(0, 4), lines.slice(4)];
  assert.match(
    own.join("\n"),
    /^status +up\nwall clock +\d\.\d\ds (ahead|behind)\nclock rate .+\ndisk /,
  );
  const fields = "done role lease term vote leader commit applied durable".split(" ");
  assert.equal(header.trim().split(/ +/), fields);
  const at = rows.findIndex((row) => row.startsWith(" "));
  const [numbers, regions] = [rows.slice(0, at), rows.slice(at + 1)];
  assert.ok(numbers.length > 0 && numbers.every((row) => /^region \d+ +/.test(row)));
  assert.equal((rows[at] ?? "").trim().split(/ +/), ["epoch", "members", "range"]);
  assert.is(regions.length, numbers.length);
  assert.match(regions[0] ?? "", /^region \d+ +\d+\.\d+ +\d+@\d+(:learner)?( .+)? \[".*", ".*"\)$/);
  assert.ok(lines.every((line) => line.length <= 80));
  const narrow = (await answer(debug, "node store 1", 40)).split("\n");
  assert.ok(narrow.every((line) => line.length <= 40));
  const members = await Promise.all(
    ["pd 1", "pd 2", "pd 3"].map((pd) => answer(debug, `node ${pd}`)),
  );
  assert.match(members.join(""), /members +leader +held/);
});

test("a clock that somebody stops, and a disk that is slow, are shown and compared", async () => {
  const debug = await started();
  await answer(debug, "goto 2s");
  await answer(debug, "do freeze store 1");
  assert.match(await answer(debug, "node store 1"), /wall clock +0\.\d\ds (ahead|behind), frozen/);
  await answer(debug, "do drift store 2 5");
  await answer(debug, "do slow store 2 100");
  await answer(debug, "step 1s");
  assert.match(
    await answer(debug, "node store 2"),
    /clock rate +fast by 5 %\ndisk +slowdown 100\n/,
  );
  const changed = await answer(debug, "diff 1.9s");
  assert.match(changed, /store 1: wall clock .* → (0\.9|1\.)\d+s behind, frozen\n/);
  assert.match(changed, /store 2: .*clock rate .* → fast by 5 %, disk healthy → slowdown 100\n/);
});

test("every part of a server's state can be looked at, and compared", async () => {
  const debug = await started();
  await answer(debug, "goto 3s");
  const { at, eventLog, world } = branchOf(debug).session;
  const node = world.servers.find(({ name }) => name === "store 1")?.node ?? -1;
  const { id } = replicasOf(world.stores[0]!)[0]!.region;
  const raftAt = (event: number): RaftState | undefined => {
    const state = momentAt(eventLog, node, event)?.state;
    if (state === undefined || !("replicas" in state)) return undefined;
    return idMap.get(state.replicas.byId, id)?.raft;
  };
  const { electionAtMs, term } = raftAt(at) as RaftState;
  assert.is(
    await answer(debug, `node store 1 region ${id} raft electionAtMs`),
    `${electionAtMs}\n`,
  );
  assert.is(await answer(debug, `node store 1 region.${id}.raft.term`), `${term}\n`);
  assert.match(await answer(debug, `node store 1 region ${id} raft`), /^role +(leader|follower)$/m);
  assert.match(await answer(debug, "node store 1 state"), /^timestamps +\{concurrency: \{/m);
  assert.match(await answer(debug, "node pd 1 catalog stores 0"), /^address +"store\d:20160"$/m);
  let before = at;
  while (raftAt(before)?.electionAtMs === electionAtMs) before -= 1;
  const was = raftAt(before)?.electionAtMs;
  assert.match(
    await answer(debug, `diff ${before} ${before + 1} store 1 region ${id} raft`),
    `region ${id} raft.electionAtMs: ${was} → ${electionAtMs}\n`,
  );
  assert.match(await answer(debug, `diff 0 store 1 region ${id}`), `region ${id}: undefined → {`);
  assert.match(
    await answer(debug, `node store 1 region ${id} craft`),
    /has no "craft" there; it has .*raft/,
  );
});

test("a client is shown with what it waits for", async () => {
  const debug = await started();
  await answer(debug, "goto 2s");
  const call = /request of (call \d+, (\S+) from (client\d+) to .+)\n/;
  const [, words = "", method = "", client = ""] =
    call.exec(await answer(debug, "next request of call")) ?? [];
  const said = await answer(debug, `node ${client}`);
  assert.ok(said.includes(` for ${words}: {`), said);
  await answer(debug, `next answer of ${words}`);
  assert.not.match(await answer(debug, `node ${client}`), `${words}:`);
  assert.ok(method !== "");
});

test("what is on its way leaves deadlines out, counts them, and keeps to the width", async () => {
  const debug = await started();
  await answer(debug, "goto 3s");
  const said = await answer(debug, "pending", 50);
  assert.not.match(said, /^\S+ deadline of/m);
  const [, count = ""] = /… and (\d+) deadlines/.exec(said) ?? [];
  assert.ok(Number(count) > 0, said);
  assert.ok(said.split("\n").every((line) => line.length <= 50));
  const all = await answer(debug, "pending deadline");
  const listed = all.split("\n").filter((line) => line.includes(" deadline of")).length;
  const more = Number(/… (\d+) more/.exec(all)?.[1] ?? 0);
  assert.is(listed + more, Number(count));
  assert.is(await answer(debug, "pending nonsense"), 'nothing with "nonsense"\n');
});

test("a moment changed is another timeline, which is the first one up to there", async () => {
  const debug = await started();
  await answer(debug, "goto 2000");
  const then = await answer(debug, "nodes");
  await answer(debug, "goto 4s");
  const later = branchOf(debug).session.eventLog;
  await answer(debug, "goto 2000");
  assert.match(await answer(debug, "do crash store 1"), "timeline 2: store 1 crashes");
  assert.is(await answer(debug, "where"), await answer(debug, "where"));
  const { eventLog } = branchOf(debug).session;
  assert.equal(eventLog.lows.slice(0, 2000), later.lows.slice(0, 2000));
  await answer(debug, "goto 4s");
  assert.not.equal(eventLog.lows.slice(2000, 2200), later.lows.slice(2000, 2200));
  assert.match(await answer(debug, "nodes"), /store 1 +down/);
  assert.match(
    await answer(debug, "branches"),
    /  1 .*the original run\n\* 2 .*#2000 store 1 crashes/,
  );
  await answer(debug, "branch 1");
  assert.is(await answer(debug, "nodes"), then);
});

test("messages say what they carry, and what is on its way at a moment comes after it", async () => {
  const debug = await started();
  assert.match(await answer(debug, "next vote_request"), /message from .* to .*vote_request/);
  const { at } = branchOf(debug).session;
  const before = await answer(debug, "pending message");
  assert.ok(before.length > 0);
  await answer(debug, "goto 3s");
  await answer(debug, `goto ${at}`);
  assert.is(await answer(debug, "pending message"), before, "whatever has happened since");
});

test("what a change has done is seen before the next event", async () => {
  const debug = await started();
  assert.match(await answer(debug, "pending"), "start of store 1");
  await answer(debug, "goto 2s");
  await answer(debug, "do crash store 1");
  assert.match(await answer(debug, "nodes"), /store 1 +down/);
  assert.match(await answer(debug, "log 1"), "store 1 crashes");
  await answer(debug, "do start store 1");
  const next = await answer(debug, "pending start of");
  assert.match(next, "start of store 1");
  assert.match(await answer(debug, "step"), "start of store 1");
});

test("orders that make no sense are named, with those that there are", async () => {
  const debug = await started();
  await answer(debug, "goto 1s");
  for (const [order, problem] of [
    ["do explode store 1", /unknown action "explode"/],
    ["do crash store 9", /no server "store 9": store 1/],
    ["do crash client1", /no server "client1": store 1/],
    ["do cut store 1", /cut: links is invalid/],
    ["do cut store 1 > store 9", /no node "store 9": store 1/],
    ["do cut store 1 <> store 1", /store 1 has no link to itself/],
    ["do slow store 1 0", /times is invalid/],
    ["do drift store 1 fast", /machine is invalid/],
    ["do start store 1", /nothing to change here: store 1 is started/],
    ["do mend store 1 > client1", /nothing to change here: mended: store 1 → client1/],
  ] as const) {
    assert.match(await answer(debug, order), problem);
  }
  assert.is(debug.branches.length, 1);
  for (const order of ["cut store 1 <> client1", "power pd 1", "shift store 1 -500", "heal"]) {
    assert.match(await answer(debug, `do ${order}`), /^timeline/);
  }
});

test("where the run is over nothing can be changed any more, but before that it can", async () => {
  const debug = await started();
  assert.match(await answer(debug, "violation"), "the run ends here");
  assert.match(await answer(debug, "do heal"), "the run is over here; go back first");
  assert.is(debug.branches.length, 1);
  await answer(debug, "back");
  assert.match(await answer(debug, "do heal"), /^timeline 2/);
});

test("the way to a violation leads to where it happened, not to where it was found", async () => {
  const debug = await started();
  await answer(debug, "violation");
  const { session } = branchOf(debug);
  const { result, eventLog } = session;
  assert.ok(result);
  if (result === undefined) return;
  const answered = eventLog.events.findIndex(({ type }) => type === "answer") + 1;
  const violation: Violation = {
    check: "linearizability",
    text: "nothing explains this",
    timeUs: result.virtualUs,
    happenedUs: timeAt(eventLog, answered),
    about: {},
    detail: undefined,
  };
  session.result = { ...result, violation };
  const told = await answer(debug, "violation");
  assert.match(told, / answer of .*\nviolated: linearizability: nothing .*\nfound by a check at /);
  assert.is(session.at, answered);
  assert.match(await answer(debug, "do heal"), /^timeline 2/);
});

test("time is a measure for every way to go", async () => {
  const debug = await started();
  const time = async (command: string): Promise<number> =>
    Number.parseFloat(await answer(debug, command));
  const near = (is: number, wanted: number): void =>
    assert.ok(is <= wanted && is > wanted - 0.05, `${is} for ${wanted}`);
  near(await time("goto 1500ms"), 1.5);
  near(await time("step 1s"), 2.5);
  near(await time("back 0.5s"), 2);
  near(await time("goto 2500000us"), 2.5);
  const { at } = branchOf(debug).session;
  await answer(debug, "step 1us");
  assert.ok(branchOf(debug).session.at > at, "however long nothing happens");
  assert.is(await answer(debug, "diff 1s 2s"), await answer(debug, "diff 1000ms 2000ms"));
  assert.match(await answer(debug, "step 1 mile"), "neither a number of events nor a time");
});

test("an interrupted command is reported, and the session continues from there", async () => {
  const { trace, events } = await runSeed(calm, "1", drain);
  let patience = Infinity;
  const isInterrupted = (): boolean => --patience < 0;
  const debug = await debuggerOf(() => sessionOf(calm, "1", drain, { isInterrupted }));
  const impatient = async (command: string): Promise<string> => {
    patience = 8;
    const said = await answer(debug, command);
    patience = Infinity;
    return said;
  };
  assert.match(await impatient("next nosuch"), 'interrupted: no event with "nosuch" up to #');
  const { session } = branchOf(debug);
  assert.ok(session.eventLog.events.length < events);
  assert.match(await impatient("goto 900s"), /^interrupted\n\d/);
  assert.is(session.at, session.eventLog.events.length);
  assert.match(await impatient("do heal"), "interrupted: nothing is changed");
  assert.is(debug.branches.length, 1);
  await answer(debug, "violation");
  assert.is(session.result?.trace, trace);
});

test("a run by reference is gone through as it ran", async () => {
  const { trace } = await runSeed(calm, "1", drain, {
    ...DEFAULT_OPTIONS,
    schedule: wholeRun(true),
  });
  const debug = await debuggerOf(() => sessionOf(calm, "1", drain, { schedule: wholeRun(true) }));
  await answer(debug, "violation");
  assert.is(branchOf(debug).session.result?.trace, trace);
  const plain = await started();
  await answer(plain, "violation");
  assert.is.not(branchOf(plain).session.result?.trace, trace);
});

test("an invalid command, count or event is reported", async () => {
  const session = await started();
  assert.match(await answer(session, "fly"), 'unknown command "fly"');
  assert.match(await answer(session, "step x"), "neither a number of events nor a time");
  assert.match(await answer(session, "diff 1 99999999"), "diff: events from 0 to");
  assert.match(await answer(session, "diff 900s"), "diff: events from 0 to 0, or times to 0.000s");
});

test("the session in docs/simulate/debugging.md goes as it is told there, whatever the numbers are", async () => {
  const page = readFileSync(
    new URL("../../../../../../docs/simulate/debugging.md", import.meta.url),
    "utf8",
  );
  const told = [...page.matchAll(/^(\d+\.\d+s #.*> )(.+)$/gm)];
  assert.ok(told.length > 5);
  const partitions = SCENARIOS.find(({ name }) => name === "partitions") as Scenario;
  const session = await debuggerOf(() => sessionOf(partitions, "3", drain));
  const shape = (text: string): string => text.replaceAll(/\d+/g, "0");
  for (const [, prompt = "", command = ""] of told) {
    assert.is(shape(promptOf(session)), shape(prompt));
    assert.not.match(await answer(session, command), /^(unknown|no|do:|goto:|diff:) /);
  }
});

test.run();
