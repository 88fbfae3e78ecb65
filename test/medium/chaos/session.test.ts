/** The verdicts of `rutile chaos`, with scripted runs in place of clusters. */
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { devNull, tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import * as assert from "uvu/assert";
import type { Protection } from "../../../chaos/cluster/protections.ts";
import { RunFailure } from "../../../chaos/failure.ts";
import { NO_COVERAGE } from "../../../chaos/faults/traffic/coverage.ts";
import { sparedBy } from "../../../chaos/faults/draws.ts";
import type { Fault } from "../../../chaos/faults/injection.ts";
import { type Kind, KINDS, mixOf } from "../../../chaos/faults/kinds.ts";
import type { Result } from "../../../chaos/run.ts";
import { beside, replayAdvice, schedulePathOf } from "../../../chaos/session/files.ts";
import type { Options } from "../../../chaos/session/options.ts";
import { replay } from "../../../chaos/session/replay.ts";
import { Runner } from "../../../chaos/session/runner.ts";
import { Search } from "../../../chaos/session/search.ts";
import { Terminal } from "../../../chaos/session/terminal.ts";
import { shellWord } from "../../../runtime/system.ts";
import { afterRun, suite } from "../../harness.ts";

const test = suite("chaos/session");

const faultOf = (kind: Kind) => ({ kind, site: "commit a", number: 1, seconds: 0 }) as Fault;

const passed = (...kinds: Kind[]): Result => ({
  failure: undefined,
  faults: kinds.map(faultOf),
  counts: new Map(kinds.map((kind) => [kind, 1])),
  last: [],
  others: [],
  anomaly: [],
  defects: [],
  lateRequests: 0,
  hasTidb: false,
  coverage: NO_COVERAGE,
  outputs: new Map([["program", Buffer.from(`first line\n${"later line\n".repeat(5000)}`)]]),
  protections: new Set(),
  wasUnused: false,
  suspendedMs: 0,
  ms: 60_000,
});

const failed = (...kinds: Kind[]): Result => ({
  ...passed(...kinds),
  failure: { step: "program", problem: "exited with status 1", isTimeout: false, tests: [] },
});

const failedIn = (names: readonly string[], ...kinds: Kind[]): Result => {
  const tests = names.map((name) => ({ name, message: [`why ${name}`] }));
  return { ...passed(...kinds), failure: { ...failed().failure!, tests } };
};

const UNUSED = { ...passed(), wasUnused: true };
const DEFAULTS = {
  program: ["app"],
  timeoutMs: 60_000,
  seeds: { first: 1, last: 4 },
  kinds: KINDS,
};

/**
 * `script` has the outcomes of the runs of each name, in order. Other runs pass, seeds with a
 * fault.
 */
function scripted(script: Record<string, (Result | Error)[]>, flags: Partial<Options> = {}) {
  const folder = mkdtempSync(join(tmpdir(), "rutile-test-session-"));
  afterRun(() => rmSync(folder, { recursive: true, force: true }));
  const seen = { said: "", runs: [] as string[], active: 0, mostActive: 0 };
  const terminal = new (class extends Terminal {
    override say = (text: string) => void (seen.said += `${text}\n`);
    override sayError = (text: string) => this.say(`error: ${text}`);
    override showProgress = () => undefined;
  })();
  const runner = new (class extends Runner {
    override async perform(name: string): Promise<Result> {
      seen.runs.push(name);
      seen.mostActive = Math.max(seen.mostActive, ++seen.active);
      await nextTurn();
      seen.active -= 1;
      const outcome =
        script[name]?.shift() ?? passed(...(name.startsWith("seed") ? ["hold" as const] : []));
      if (outcome instanceof Error) throw outcome;
      return outcome;
    }
  })({ ...DEFAULTS, out: join(folder, "f.json"), ...flags }, terminal);
  const schedule = { stores: 1, members: 1, faults: [faultOf("busy")] };
  return {
    seen,
    at: (name: string) => join(folder, name),
    search: () => new Search(runner).run(),
    replay: () => replay(runner, schedule, join(folder, "f.json")),
  };
}

/** The message of the `RunFailure` with which the command ends. */
const refusalOf = (status: Promise<number>): Promise<string> =>
  status.then(
    (number) => `status ${number}`,
    (error: unknown) => (error instanceof RunFailure ? error.message : String(error)),
  );

test("the first failure ends the seeds, and its whole output lies beside its schedule", async () => {
  const { search, seen, at } = scripted({ "seed 2": [failed("rollback")] });
  assert.is(await search(), 1);
  assert.equal(seen.runs, ["seed 1", "seed 2", "without faults"]);
  assert.not.match(seen.said, "first line");
  assert.match(readFileSync(at("f.output.log"), "utf8"), /^first line\n/);
  assert.not.ok(existsSync(at("f.log")), "a user may have sent the report there");
  assert.ok(existsSync(at("f.json")));
});

test("a report points to absorbed only if other faults have acted and are needed", async () => {
  const saidAfter = async (script: Parameters<typeof scripted>[0]) => {
    const { search, seen } = scripted(script);
    await search();
    return seen.said;
  };
  assert.match(await saidAfter({ "seed 1": [failed("split", "rollback")] }), "--faults absorbed");
  assert.not.match(await saidAfter({ "seed 1": [failed("split")] }), "absorbed");
  const always = { "seed 1": [failed("rollback")], "without faults": [failed()] };
  assert.not.match(await saidAfter(always), "absorbed");
});

test("a run without faults that fails in another way is not taken for the same failure", async () => {
  const failure = { step: "program", problem: "was ended", isTimeout: true, tests: [] } as const;
  const script = { "seed 1": [failed("split")], "without faults": [{ ...passed(), failure }] };
  const { search, seen } = scripted(script);
  assert.is(await search(), 1);
  assert.match(seen.said, "also fails without faults, but in another way: it was ended.");
});

test("--keep-going runs all seeds, saves each failure, and groups them by faults", async () => {
  const script = {
    "seed 1": [failed("split")],
    "seed 2": [failed("busy", "rollback")],
    "seed 4": [failed("rollback", "busy")],
  };
  const { search, seen, at } = scripted(script, { keepGoing: true });
  assert.is(await search(), 1);
  assert.equal(seen.runs, ["seed 1", "seed 2", "seed 3", "seed 4", "without faults"]);
  const groups = "  rollback, busy: seeds 2, 4\n  split: seed 1\n";
  assert.ok(seen.said.endsWith(`3 of 4 runs failed, by their faults:\n${groups}`), seen.said);
  for (const name of ["f-1.json", "f-2.output.log", "f-4.json", "f-4.output.log"])
    assert.ok(existsSync(at(name)), name);
});

test("--keep-going groups seeds by their failed tests, and explains each test once", async () => {
  const script = {
    "seed 1": [failedIn(["Refund"], "split")],
    "seed 2": [failedIn(["Refund"], "hold")],
    "seed 3": [failedIn(["Refund", "Stock"], "split")],
    "seed 4": [failed("split")],
  };
  const { search, seen } = scripted(script, { keepGoing: true });
  assert.is(await search(), 1);
  assert.match(seen.said, /^seed 1: FAILED.*\n\nFailed tests:\n {2}Refund\n {6}why Refund\n/);
  assert.match(seen.said, /seed 2: FAILED.*\n {2}Failed again: Refund\n/);
  assert.match(seen.said, "Failed tests:\n  Stock\n      why Stock\n  Refund\n\n");
  const summary = [
    "4 of 4 runs failed, by their failed tests:",
    "  Refund: seeds 1, 2, 3",
    "  Stock: seed 3",
    "Those whose output names no test, by their faults:",
    "  split: seed 4",
  ];
  assert.ok(seen.said.endsWith(`${summary.join("\n")}\n`), seen.said);
});

test("a failure of other tests is not taken for the same failure", async () => {
  const first = failedIn(["Refund"], "split", "hold");
  const other = scripted({ "seed 1": [first], "without faults": [failedIn(["Stock"])] });
  await other.search();
  assert.match(other.seen.said, "also fails without faults, but in another way");
  const shrinking = Array.from({ length: 20 }, () => failedIn(["Stock"], "hold"));
  const { search, seen } = scripted({ "seed 1": [first], shrinking }, { shrink: true });
  await search();
  assert.match(seen.said, "shrunk to 2 of 2 faults");
});

test("seeds in which no fault has acted are no pass, unless none was requested", async () => {
  const script = () => ({ "seed 1": [passed()], "seed 2": [passed()] });
  const seeds = { first: 1, last: 2 };
  const { search, seen } = scripted(script(), { seeds });
  assert.match(await refusalOf(search()), /^no fault acted in any seed/);
  assert.not.match(seen.said, "runs passed");
  assert.is(await scripted(script(), { seeds, kinds: [] }).search(), 0);
  assert.is(await scripted(script()).search(), 0);
});

test("the summary names each protection that has acted once, also if all runs pass", async () => {
  const protectedBy = (...names: Protection[]) => [
    { ...passed("hold"), protections: new Set(names) },
  ];
  const { search, seen } = scripted({
    "seed 1": protectedBy("dropsLastRegion"),
    "seed 3": protectedBy("dropsLastRegion", "locksAtNewTimestamp"),
  });
  assert.is(await search(), 0);
  assert.match(
    seen.said,
    /protected the client.*\n {2}Rust, Python: .* update\n {2}Java: .* region\nAll 4 runs passed/,
  );
  const plain = scripted({});
  await plain.search();
  assert.not.match(plain.seen.said, "protected");
});

test("with --keep-going a run without a verdict gives status 2, unless another fails", async () => {
  const unfit = scripted({ "seed 2": [new RunFailure("store-1 ended")] }, { keepGoing: true });
  assert.is(await unfit.search(), 2);
  assert.match(unfit.seen.said, /error: seed 2: store-1 ended[^]*seed 4: [^]*No verdict: seed 2/);
  const script = { "seed 2": [UNUSED], "seed 3": [failed("split")] };
  assert.is(await scripted(script, { keepGoing: true }).search(), 1);
});

test("--jobs bounds the runs at once, and a failure is examined alone", async () => {
  const all = scripted({}, { jobs: 3, seeds: { first: 1, last: 10 } });
  assert.is(await all.search(), 0);
  assert.equal([all.seen.mostActive, new Set(all.seen.runs).size], [3, 10]);
  const script = { "seed 1": [failed()], "seed 2": [new RunFailure("the run was cancelled")] };
  const { search, seen } = scripted(script, { jobs: 2 });
  assert.is(await search(), 1);
  assert.equal(seen.runs, ["seed 1", "seed 2", "without faults"]);
  assert.match(seen.said, "runs that share a file or a port");
});

test("the summary adds up the coverage, and counts requests that came too late for a fault", async () => {
  const commit = { total: 10, faulted: 3, seen: 2 };
  const coverage = { ...NO_COVERAGE, operations: { ...NO_COVERAGE.operations, commit } };
  const covered = { ...passed("split"), coverage, lateRequests: 4 };
  const { search, seen } = scripted({ "seed 1": [covered], "seed 3": [covered] });
  assert.is(await search(), 0);
  assert.match(seen.said, /commits: 6 of 20 [^]*\n8 requests came too close.*\nAll 4 runs passed/);
});

test("a run without requests is neither a pass nor a failure", async () => {
  assert.match(await refusalOf(scripted({ "seed 3": [UNUSED] }).search()), /^no request .*/);
  const failure = { step: "program", problem: "was ended", isTimeout: true, tests: [] } as const;
  const compiling = scripted({ "seed 1": [{ ...UNUSED, failure }] }, { keepGoing: true });
  assert.match(await refusalOf(compiling.search()), "still compiling");
  assert.equal(compiling.seen.runs, ["seed 1"]);
  assert.match(await refusalOf(scripted({ "replay 1": [UNUSED] }).replay()), /^no request .*/);
});

test("a seed that has spared all requests runs again, and that run is its verdict", async () => {
  const later = Array.from({ length: 10 }, (_, i) => 11 + i);
  const seed = later.find((one) => sparedBy(one, mixOf(one, KINDS)) > 0)!;
  const [name, flags] = [`seed ${seed}`, { seeds: { first: seed, last: seed } }];
  assert.is(await scripted({ [name]: [passed(), failed("split")] }, flags).search(), 1);
  const faulted = scripted({ [name]: [passed("split")] }, flags);
  assert.equal([await faulted.search(), faulted.seen.runs], [0, [name]]);
});

test("a replay passes only if a fault has acted", async () => {
  assert.match(await refusalOf(scripted({}).replay()), /^no fault of the schedule acted/);
  assert.is(await scripted({ "replay 2": [passed("busy")] }).replay(), 0);
  const { replay: failing, at } = scripted({ "replay 3": [failed("busy")] });
  assert.is(await failing(), 1);
  assert.equal([existsSync(at("f.replay.log")), existsSync(at("f.output.log"))], [true, false]);
});

test("a failure after a suspension counts only if it repeats without one", async () => {
  const suspended = { ...failed("split"), suspendedMs: 9000 };
  assert.is(await scripted({ "seed 1": [suspended] }).search(), 0);
  assert.is(await scripted({ "seed 1": [suspended, failed("split")] }).search(), 1);
  const twice = scripted({ "seed 1": [suspended, suspended] }).search();
  assert.match(await refusalOf(twice), "suspended or got no processor for 9.0 s");
});

test("the replay command has every option that shapes a run", () => {
  const cluster = { pdPort: 2379, config: "a b.toml", keyspace: ["a", "b"] };
  const options = { ...DEFAULTS, ...cluster, env: ["A={pd}", "B=$(x)"], check: "audit", jobs: 1 };
  const words = `--replay|f.json|--timeout|60|--pd-port|2379|--config|a b.toml|--keyspace|a,b|--env|A={pd}|--env|B=$(x)|--check|audit|--|app`;
  const command = words.split("|").map((word) => shellWord(word));
  assert.is(replayAdvice(options, "f.json").split("\n")[1], `  rutile chaos ${command.join(" ")}`);
});

test("with `--out /dev/null`, no file is written beside it", () => {
  const path = schedulePathOf({ ...DEFAULTS, jobs: 1, out: devNull, keepGoing: true }, 3);
  assert.equal([path, beside(path, ".shrunk.json")], [devNull, devNull]);
});

test.run();
