import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { calm } from "../../../../scenarios/calm.ts";
import { SCENARIOS } from "../../../../scenarios/index.ts";
import {
  type Host,
  type Job,
  lostJob,
  runJob,
  type Summary,
} from "../../../../sim/frontends/commands.ts";
import { tellViolation } from "../../../../sim/frontends/commands/story.ts";
import { formatTable } from "../../../../sim/frontends/batch/table.ts";
import { wholeRun } from "../../../../sim/base/decisions/schedule.ts";
import { suite } from "../../../harness.ts";
import { type Said, said } from "../../../rig/sim/command-line.ts";

const test = suite("sim/cli");

const good = (job: Job): Summary => ({
  ...lostJob(job, ""),
  passed: true,
  check: "",
  events: 1000,
  operations: 10,
  trace: "0123456789abcdef",
  wallSeconds: 0.5,
  ...(job.twice === true ? { secondTrace: "0123456789abcdef" } : {}),
});

test("every scenario is listed with its one line", async () => {
  const { status, out } = await said(["list", "--all"]);
  assert.is(status, 0);
  assert.is(out.trim().split("\n").length, SCENARIOS.length);
  for (const { name, summary } of SCENARIOS) assert.ok(out.includes(name) && out.includes(summary));
  assert.ok(SCENARIOS.length >= 8);
});

test("what is wrong with the command line is named in one line, and the status is 2", async () => {
  const wrong: readonly (readonly [string, string])[] = [
    ["", "missing scenario"],
    ["nonsense --seed 1", "'nonsense' is invalid for argument 'scenario'"],
    ["calm --sed 1", "unknown option '--sed' (did you mean --seed?)"],
    ["calm -x", "unknown option '-x'"],
    ["calm --seed abc", "'abc' is invalid. It must be a whole number"],
    ["calm --seed -1", "'-1' is invalid"],
    ["calm --seed 1.5", "'1.5' is invalid"],
    ["calm --seed 99999999999999999", "is invalid"],
    ["calm --seed", "'--seed <n>' argument missing"],
    ["calm extra", "too many arguments"],
    ["calm --seed 2 --jobs 2", "'--seed <n>' cannot be used with option '--jobs <n>'"],
    ["all --seeds 5..1", "'5..1' is invalid. It must be a range like 1..500"],
    ["all --seeds 1..2..3", "'1..2..3' is invalid"],
    ["all --seeds x", "'x' is invalid"],
    ["all --seeds 1..", "missing limit"],
    ["all --seeds 1..2 --jobs 0", "'0' is invalid. It must be a whole number from 1 to 256"],
    ["all --seed 3", "--seed needs a single scenario"],
    ["calm --strategy pct", "unknown option '--strategy'"],
  ];
  for (const [line, problem] of wrong) {
    const { status, out, err } = await said(line.split(" ").filter((word) => word !== ""));
    assert.is(status, 2, line);
    assert.is(out, "", line);
    assert.ok(err.includes(problem), `${line}: ${err}`);
    assert.is(err.trim().split("\n").length, 1, line);
  }
});

test("one seed tells what happened and ends with its verdict", async () => {
  const { status, out } = await said(["calm", "--seed=42", "--verbose"]);
  assert.is(status, 0);
  for (const phrase of ["leads region", "operations", "linearizability", "faults end", "Raft re"]) {
    assert.ok(out.includes(phrase), phrase);
  }
  const last = out.trim().split("\n").at(-1) ?? "";
  assert.match(
    last,
    /^PASS seed=42 trace=[0-9a-f]{16} events=\d+ virtual=\d+\.\d+s wall=\d+\.\d+s$/,
  );
});

test("a batch runs every scenario on every seed, and sums up", async () => {
  const seen = new Set<string>();
  const { status, out } = await said(["all", "--seeds", "1..3", "--json", "/out.json"], (job) => {
    seen.add(`${job.scenario} ${job.seed}`);
    return good(job);
  });
  assert.is(status, 0);
  assert.is(seen.size, 3 * SCENARIOS.length);
  assert.match(out, new RegExp(`^all +${3 * SCENARIOS.length} +0 `, "m"));
  assert.match(out, /^0 of \d+ coverage points reached; never: election won, /m);
  assert.match(out.trim().split("\n").at(-1) ?? "", /^PASS runs=\d+ failed=0 wall=/);
});

test("a failing run is reported when it fails, with what to type, and the status is 1", async () => {
  const { status, out, files } = await said(
    ["calm", "--seeds", "1..3", "--json", "/out.json"],
    (job) => (job.seed === "2" ? lostJob(job, "key k is gone\nmore") : good(job)),
  );
  assert.is(status, 1);
  assert.ok(out.includes("FAIL calm seed=2: worker: key k is gone\n"));
  assert.ok(out.includes("npm run sim -- calm --seed 2\n"));
  const json = JSON.parse(files.get("/out.json") ?? "") as {
    failed: number;
    results: { seed: string; passed: boolean; replay: string }[];
  };
  assert.is(json.failed, 1);
  assert.equal(
    json.results.map(({ seed, passed }) => `${seed} ${passed}`),
    ["1 true", "2 false", "3 true"],
  );
  assert.is(json.results[1]?.replay, "npm run sim -- calm --seed 2");
});

test("a file that cannot be written is named, and the status is 1", async () => {
  const { status, err } = await said(["calm", "--seeds", "1..1", "--json", "/forbidden"], good);
  assert.is(status, 1);
  assert.is(err, "sim: cannot write /forbidden: permission denied\n");
});

test("a terminal gets a bar that is written over, anything else gets lines", async () => {
  assert.ok((await said(["calm", "--seeds", "1..5"], good, true)).out.includes("\r["));
  const plain = (await said(["calm", "--seeds", "1..5"], good)).out;
  assert.not(plain.includes("\r"));
  assert.ok(plain.includes("5 of 5 runs, 0 failed\n"));
});

test("a worker's summary says what the run says", async () => {
  const host = { elapsedMs: () => 5, drain } as Host;
  const job = { scenario: "calm", seed: "42", schedule: wholeRun(true) };
  const slower = { ...calm, workload: { ...calm.workload, thinkMs: 80 } };
  const summary = await runJob(job, [slower], host);
  assert.ok(summary.passed);
  assert.is(summary.check, "");
  assert.ok(summary.events > 10_000 && summary.operations > 1000 && summary.virtualSeconds > 20);
});

test("columns of numbers are aligned to the right", () => {
  const table = formatTable(
    ["name", "n"],
    [
      ["a", 1],
      ["long", 12_345],
    ],
  );
  assert.is(table, "name       n\na          1\nlong  12,345\n");
});

test("some runs are done again elsewhere, and one that differs fails the batch", async () => {
  const same = await said(["calm", "--seeds", "1..60"], good);
  assert.is(same.status, 0);
  assert.match(
    same.out,
    /runs were done twice more in other processes and another order: the same/,
  );
  const asked: Job[] = [];
  const fickle = (job: Job): Summary => {
    asked.push(job);
    const recordings = [
      { hashes: [1, 2], labels: ["0.001s tick of store 1", "A"] },
      { hashes: [1, 3], labels: ["0.001s tick of store 1", "B"] },
    ];
    return { ...good(job), ...(job.recorded === true ? { recordings } : {}), secondTrace: "x" };
  };
  const differs = await said(["calm", "--seeds", "1..3"], fickle);
  assert.is(differs.status, 1);
  assert.match(differs.out, /not deterministic: traces 0123456789abcdef, 0123456789abcdef, x/);
  assert.match(differs.out, /event 2 differs: "A" in a fresh process, "B" in its second run/);
  assert.match(differs.out, /^FAIL runs=3 failed=1/m);
  assert.ok(asked.some(({ twice }) => twice === true));
});

test("a terminal shows a run's progress, and then replaces it with the log", async () => {
  const { out } = await said(["partitions", "--seed", "3"], undefined, true);
  const story = out.indexOf("partitions: ");
  assert.match(out.slice(0, story), /\r +\d\.\d{3}s  leader /);
  assert.ok(out.slice(0, story).endsWith("\r"));
  assert.not(out.slice(story).includes("\r"));
});

test("a failure is reported with what to type next", () => {
  const text = "two leaders";
  const violation = {
    check: "disjoint leases",
    timeUs: 1_500_000,
    happenedUs: 1_500_000,
    text,
    about: {},
    detail: undefined,
  } as const;
  const next = { replay: "npm run sim -- calm", draw: "npm run sim -- calm --html run.html" };
  assert.is(
    tellViolation({ violation }, next),
    "\ndisjoint leases is violated at 1.500000s of virtual time:\ntwo leaders\n\n" +
      "replay: npm run sim -- calm\ndraw:   npm run sim -- calm --html run.html\n",
  );
});

test("help names every command, and that of a command its own flags", async () => {
  const { status, out } = await said(["--help"]);
  assert.is(status, 0);
  assert.is((await said(["calm", "--help"])).out, out);
  const flags: readonly (readonly [string, string])[] = [
    ["show", "<file>"],
    ["replay", "--verbose"],
    ["debug", "--by-reference"],
    ["shrink", "--runs"],
    ["merge", "--out"],
    ["web", "--port"],
  ];
  for (const [command, flag] of flags) {
    assert.match(out, new RegExp(`^  ${command} .*[a-z]`, "m"));
    const one = await said([command, "--help"]);
    assert.is(one.status, 0);
    assert.ok(one.out.includes(`npm run sim -- ${command} `) && one.out.includes(flag), one.out);
    assert.not(one.out.includes("--seeds"));
  }
});

test("the debugger reads commands line by line until it is told to quit", async () => {
  const typed = ["step 3", "back", "nodes", "quit", "step 100"];
  const { status, out } = await said(
    ["debug", "calm", "--seed", "2"],
    undefined,
    false,
    undefined,
    typed,
  );
  assert.is(status, 0);
  assert.match(out, /^0\.000s #0> .* #3 .*\n.* #3> .* #2 /s);
  assert.match(out, /store 1 +(up|down)/);
  assert.not.match(out, "#102");
  for (const [line, problem] of [
    ["debug", /missing required argument 'what'/],
    ["debug nonsense", /^sim: nonsense: no such file, and no scenario either\n$/],
    ["debug nonsense --seed 2", /unknown scenario "nonsense"/],
    ["debug calm --json x", /unknown option '--json'/],
    ["debug calm --seed x", /'x' is invalid/],
  ] as const) {
    const wrong = await said(line.split(" "));
    assert.is(wrong.status, 2);
    assert.match(wrong.err, problem);
  }
});

test("a run's schedule is saved, shown in words and played again with the same story", async () => {
  const files = new Map<string, Uint8Array>();
  const saved = await said(
    ["partitions", "--seed", "3", "--save", "a.schedule"],
    undefined,
    false,
    files,
  );
  assert.is(saved.status, 0);
  assert.match(saved.out, "schedule: a.schedule");
  const shown = await said(["show", "a.schedule"], undefined, false, files);
  assert.is(shown.status, 0);
  assert.match(shown.out, /^partitions, seed 3\n\n[0-9]+ decisions:/);
  assert.match(shown.out, /client1 runs operation 0: (put|get|scan) r\d{3}\b.*, ok\n/);
  assert.match(shown.out, /drawn by the seed: net/);
  const again = await said(["replay", "a.schedule"], undefined, false, files);
  assert.is(again.status, 0);
  assert.match(
    again.out,
    /\nrecorded: nothing is violated; now: nothing is violated; (\d+) of \1 /,
  );
  const stepped = await said(["debug", "a.schedule"], undefined, false, files, ["log 1"]);
  assert.is(stepped.status, 0);
  assert.match(stepped.out, /^0\.000s #0> /);
  const storyOf = (out: string): string => out.slice(0, out.indexOf("\noperations"));
  const withoutFaults = (out: string): string => storyOf(out).replace(/faults of this seed.*/, "");
  assert.is(withoutFaults(again.out), withoutFaults(saved.out));
});

test("a run by reference is called so wherever it is named, and its schedule knows it", async () => {
  const files = new Map<string, Uint8Array>();
  const run = async (line: string, typed: readonly string[] = []): Promise<Said> =>
    said(line.split(" "), undefined, false, files, typed);
  const command = "calm --seed 2 --by-reference";
  assert.ok((await run("calm --seeds 1..2 --by-reference")).out.includes(`-- ${command}\n`));
  assert.is((await run(`${command} --save a.schedule`)).status, 0);
  assert.match((await run("show a.schedule")).out, "messages are passed by reference");
  assert.is((await run("replay a.schedule")).status, 0);
  assert.is((await run(`debug ${command}`, ["log 1"])).status, 0);
  assert.match((await run(`shrink ${command}`)).err, "calm, seed 2, does not fail");
  assert.match((await run("shrink a.schedule --by-reference")).err, "unknown scenario");
});

test("what is wrong with a schedule is reported with its file, and the status is 2", async () => {
  const files = new Map([["bad", Uint8Array.of(1, 2, 3)]]);
  const cases: readonly (readonly [string, RegExp])[] = [
    ["show missing", /^sim: missing: no such file\n$/],
    ["show bad", /^sim: bad: not a schedule file/],
    ["replay bad", /^sim: bad: not a schedule file/],
    ["shrink bad", /^sim: bad: not a schedule file/],
    ["show", /^error: missing required argument 'file'\n$/],
    ["show a b", /too many arguments/],
    ["show a --jobs 2", /unknown option '--jobs'/],
    ["replay a --seed 2", /unknown option '--seed'/],
    ["shrink nonsense --seed 2", /unknown scenario "nonsense"/],
    ["shrink calm --runs 0", /'0' is invalid/],
    ["shrink calm --jobs x", /'x' is invalid/],
    ["shrink calm --seed 1", /calm, seed 1, does not fail/],
    ["calm --runs 5", /unknown option '--runs'/],
  ];
  for (const [line, problem] of cases) {
    const { status, err } = await said(line.split(" "), undefined, false, files);
    assert.is(status, 2, line);
    assert.match(err, problem);
  }
});

test("the live page is served until it is stopped, or written", async () => {
  const served = await said(["web", "--port", "0"]);
  assert.is(served.status, 0);
  assert.match(served.out, "live page: http://127.0.0.1:0/");
  assert.match((await said(["web"])).out, ":8765/");
  const written = await said(["web", "--out", "x.html"]);
  assert.is(written.status, 0);
  assert.ok(written.files.has("x.html"));
  const wrong: readonly (readonly [string, number, string])[] = [
    ["web --port 1", 1, "cannot serve the live page: permission denied"],
    ["web --out /forbidden", 1, "cannot write /forbidden: permission denied"],
    ["web --port 70000", 2, "It must be a whole number from 0 to 65535"],
    ["web --port 1 --out x", 2, "cannot be used with option '--port <n>'"],
    ["web --seed 3", 2, "unknown option '--seed'"],
    ["web calm", 2, "too many arguments"],
    ["calm --port 3", 2, "unknown option '--port'"],
  ];
  for (const [line, status, problem] of wrong) {
    const { err, status: got } = await said(line.split(" "));
    assert.is(got, status, line);
    assert.ok(err.includes(problem), err);
  }
});

test.run();
