/** How CI and the release check judge their paths, installations, steps and simulations. */
import { spawnSync } from "node:child_process";
import { globSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { GROUPS, TIMEOUT_SECONDS } from "../../groups.ts";
import { suite } from "../../harness.ts";
import { needsLinux } from "../../rig/systems/needs.ts";

const test = suite("ci");

const STEPS = fileURLToPath(new URL("../../../../.ci/steps.sh", import.meta.url));
const scriptOf = (name: string): string =>
  readFileSync(new URL(`../../../../.ci/${name}`, import.meta.url), "utf8");
/** Without the paths that a release check has been given. */
const env = { PATH: process.env["PATH"] };
const SETUP = `set -uo pipefail; work=$(mktemp -d); trap 'rm -r "$work"' EXIT; source "$0"`;

function bash(script: string, ...args: string[]): { status: number | null; stdout: string } {
  needsLinux("Bash 4 and GNU's tools");
  return spawnSync("bash", ["-c", `${SETUP}; ${script}`, STEPS, ...args], {
    encoding: "utf8",
    env,
  });
}

/** The status and the last line of a run whose only step prints `lines`. */
function verdictOf(...lines: string[]): unknown[] {
  const { status, stdout } = bash(`step printf '%s\\n' "$@"; conclude`, ...lines);
  return [status, stdout.trimEnd().split("\n").at(-1)];
}

const TIDB = 'skipped "joins: inner": TIDB_SERVER is not set';

test("a skip passes only if its reason is on the list", () => {
  assert.equal(verdictOf(TIDB, "2 passed, 0 failed, 1 skipped"), [
    0,
    "2 passed, 0 failed, 1 skipped",
  ]);
  for (const reason of ["ETCD is not set", "Chromium is not installed", "MY_BR is not set", ""]) {
    assert.equal(
      verdictOf(TIDB, `skipped "BR is not set": ${reason}`, "2 passed, 0 failed, 2 skipped"),
      [1, "2 passed, 1 failed, 1 skipped"],
    );
  }
});

test("a skip without a reason fails, and so does a step without counts", () => {
  assert.equal(verdictOf("2 passed, 0 failed, 1 skipped"), [1, "2 passed, 1 failed, 0 skipped"]);
  assert.equal(verdictOf(TIDB), [1, "0 passed, 1 failed, 0 skipped"]);
});

test("simulated runs are printed with their commands, and a failure or a lack of runs fails", () => {
  const judge = (status: number, ...lines: object[]): ReturnType<typeof bash> =>
    bash(
      `export journal=$1
       rutile() { mkdir "\${@: -1}"; echo "$journal" >"\${@: -1}/runs.jsonl"; return ${status}; }
       step simulate all 7 rutile; conclude`,
      [{ type: "campaign" }, ...lines].map((line) => JSON.stringify(line)).join("\n"),
    );
  const run = { type: "run", scenario: "bank", seed: 7 };
  const passed = judge(0, run);
  assert.is(passed.status, 0);
  assert.match(passed.stdout, /--seeds 7\.\.7 .*\nok npm run sim -- bank --seed 7\n1 passed/);
  const failed = judge(1, run, { ...run, seed: 8, failure: { check: "leases" } });
  assert.is(failed.status, 1);
  assert.match(failed.stdout, "FAIL npm run sim -- bank --seed 8\n1 passed, 1 failed");
  assert.equal([judge(2, run).status, judge(0).status], [1, 1]);
});

test("a step that does not end fails, and its processes are ended", () => {
  const hang = "hang() { sleep 600 & wait; }";
  const { status, stdout } = bash(`${hang}; STEP_TIMEOUT=0.5 step hang; conclude`);
  assert.is(status, 1);
  assert.match(stdout, "# hang failed:\ntimeout:");
});

test("a failed installation is named, also if a later one succeeds", () => {
  const { status, stdout } = bash("start_install false etcd; start_install true; await_installs");
  assert.equal([status, stdout], [1, "# installation failed: false etcd\n"]);
  assert.is(bash("start_install true; start_install true; await_installs").status, 0);
});

test("a missing program is named", () => {
  const { status, stdout } = bash('require "$work/etcd" bash');
  assert.is(status, 1);
  assert.match(stdout, /^# \S+etcd is not installed\n$/);
  assert.is(bash("require bash").status, 0);
});

test("a step reports its wall time and its CPU time", () => {
  const { stdout } = bash("step echo 1 passed, 0 failed; conclude");
  assert.match(stdout, /0 skipped in \d+ s and \d+ CPU-s, from second \d+\n/);
});

test("a test file times out before its step does", () => {
  const timeoutIn = (text: string): string | undefined => /STEP_TIMEOUT:-(\d+)/.exec(text)?.[1];
  const lines = ["release", "outside", "batches"].map(scriptOf).join("").split("\n");
  for (const group of GROUPS) {
    const command = group === "quick" ? "resumable npm test" : `main.js --${group}`;
    const line = lines.find((one) => one.includes(command));
    assert.ok(line, group);
    const seconds = Number(timeoutIn(line) ?? timeoutIn(readFileSync(STEPS, "utf8")));
    assert.ok(TIMEOUT_SECONDS[group] < seconds, group);
  }
});

test("a long check refuses wrong paths and arguments before it installs anything", () => {
  // The copy lacks the rest of the script, so it starts nothing even if it refuses nothing.
  const refusalOf = (variables: string, args = ""): string => {
    const { status, stdout } = bash(
      `cd "$work"; cp -r "\${0%/*}" .ci; sed '/^install_all/,$d' .ci/batches >.ci/run; touch plain
       ${variables} bash .ci/run ${args}`,
    );
    assert.is(status, 2, stdout);
    return stdout;
  };
  assert.match(
    refusalOf("TIDB_SERVER=missing PD_CTL=plain JUICEFS=.ci"),
    /^# TIDB_SERVER: \/\S+missing is not an executable file\n# PD_CTL: .*\n# JUICEFS: .*\n$/,
  );
  assert.is(refusalOf("BR=$BASH"), "# the tests of BR also need TIDB_SERVER\n");
  assert.match(refusalOf("PD_SERVER=$BASH"), "needs both TIKV_SERVER and PD_SERVER");
  assert.match(refusalOf("TIDB_PORT=4000"), "# unset TIDB_PORT");
  assert.match(refusalOf("SEED=today"), "SEED must be a whole number");
  assert.match(refusalOf("SCENARIO_SEEDS=5"), "SCENARIO_SEEDS must be a range");
  assert.match(refusalOf("", "--br"), "takes variables, not arguments");
});

test("steps get absolute paths, and the programs without a path are named", () => {
  const { status, stdout } = bash(
    `export TIDB_SERVER=$BASH BR=br PD_CTL=; ln -s "$BASH" "$work/br"
     check() { [[ $BR == "$work/br" && ! -v PD_CTL ]] && echo "1 passed, 0 failed"; }
     accept_paths "$work" && step check && name_omitted`,
  );
  assert.is(status, 0, stdout);
  assert.match(
    stdout,
    "no path is given: TICDC SYSBENCH GO_TPC TIKV_SERVER PD_SERVER PD_CTL JUICEFS\n",
  );
});

test("a test may not be skipped for a program whose path is given", () => {
  const script = `TIDB_SERVER=$BASH; step printf '%s\\n' "$@"; conclude`;
  assert.is(bash(script, TIDB, "0 passed, 0 failed, 1 skipped").status, 1);
});

test("both scripts stop at a failed npm test, and print the committed seed", () => {
  const seed = readFileSync(new URL("../../../../.ci/seed", import.meta.url), "utf8").trim();
  const stubs = `install_all() { touch "$work/installation"; }; require() { true; }
    npm() { echo "4 passed, 1 failed"; return 1; }`;
  for (const script of ["run", "release"]) {
    const { status, stdout } = bash(
      `cd "$work"; cp -r "\${0%/*}" .ci; echo "$1" >>.ci/setup.sh; H2SPEC=true bash .ci/${script}`,
      stubs,
    );
    assert.is(status, 1);
    assert.match(stdout, `SEED=${seed}, and property tests with FC_SEED=${seed}`);
    assert.equal(stdout.match(/^# .*(?=: \d+ passed)/gm), ["# npm test"]);
  }
});

test("the release check runs every file of its groups, and the batches every long one", () => {
  assert.not.match(scriptOf("release"), "--ci");
  const filesOf = (group: string): string[] =>
    globSync("**/*.test.ts", { cwd: new URL(`../../../../test/${group}/`, import.meta.url) });
  const omitted = (script: string, group: string, files: readonly string[]): string[] => {
    const lists = scriptOf(script).matchAll(
      new RegExp(`main\\.js (?:--${group} |${group}/)(.*)`, "g"),
    );
    const parts = [...lists].flatMap(([, list]) => list!.split(" "));
    return files.filter((file) => !parts.some((part) => file.replaceAll("\\", "/").includes(part)));
  };
  assert.equal(omitted("batches", "long", filesOf("long")), []);
  const clients = ["tikv-clients", "release/tikv-clients"].flatMap(filesOf);
  // `all-faults` includes its faults.
  assert.equal(omitted("release", "tikv-clients", clients), ["common-faults.test.ts"]);
});

test("a resumed check repeats only the failed steps, and only on the same inputs", () => {
  const script = `source .ci/resume.sh
    try() { echo "ran $1"; [[ $1 != "$BROKEN" ]] && echo "2 passed, 0 failed" || ! echo FAIL; }
    resumable try a "$work/node" & wait; resumable try b; conclude`;
  const { stdout } = bash(
    `cd "$work"; git init -q; cp -r "\${0%/*}" .ci; echo .checks >.gitignore; echo "$1" >.ci/try
     try() { bash .ci/try "$@" | grep -E '^ran|skipped$' | tr '\\n' ' '; echo "status $?"; }
     export BROKEN=
     BROKEN=b try; BROKEN=b try --resume; try --resume; try
     SEED=5 bash .ci/try --resume; touch new.ts; bash .ci/try --resume`,
    script,
  );
  const refusal = "# no earlier run had these files and variables: run the check without --resume";
  assert.equal(stdout.trimEnd().split("\n"), [
    "ran a ran b 2 passed, 1 failed, 0 skipped status 1",
    "ran b 2 passed, 1 failed, 0 skipped status 1",
    "ran b 4 passed, 0 failed, 0 skipped status 0",
    "ran a ran b 4 passed, 0 failed, 0 skipped status 0",
    refusal,
    refusal,
  ]);
});

/**
 * Runs `script` in a clone whose `batches` has a stub for Node. The stub notes its arguments in the
 * file `ran`, and does `$SLOW` in the first shard of the scenarios.
 */
function withBatches(script: string): string[] {
  const stubs = `install_all() { touch "$work/installation"; SECONDS=\${BEGIN:-0}; }; PATH=$PWD:$PATH`;
  const node = `#!/bin/bash
    [[ $1 == dist/* ]] || exec "${process.execPath}" "$@"
    echo "$* \${SCENARIO_SHARD:+--shard $SCENARIO_SHARD} $SCENARIO_SEEDS" >>ran
    [[ $SCENARIO_SHARD != 0/* ]] || eval "$SLOW"; echo "1 passed, 0 failed"`;
  const { stdout } = bash(
    `cd "$work"; git init -q; cp -r "\${0%/*}" .ci; printf '.checks\\nran\\n' >.gitignore
     echo "$1" >>.ci/setup.sh; echo "$2" >node; chmod +x node
     batches() { : >ran; bash .ci/batches "$@" | grep -E '^# (the limit|no earlier)|skipped$'; }
     ${script}`,
    stubs,
    node,
  );
  return stdout.trimEnd().split("\n");
}

const RESUME = "to continue, run: npm run check -- batches --resume";

test("the batches run every shard once, and SCENARIO_SEEDS lifts their limits", () => {
  const lines = withBatches("batches; cat ran");
  assert.is(lines[0], `${lines.length - 1} passed, 0 failed, 0 skipped`);
  for (const command of ["long/scenarios", "planted/main.js --replay"]) {
    const shards = lines
      .filter((line) => line.includes(command))
      .map((line) => /--shard (\S+)/.exec(line)![1]!);
    assert.ok(shards.length > 1, command);
    assert.equal(shards.toSorted(), shards.map((_, i) => `${i}/${shards.length}`).sort());
  }
  const more = withBatches("BEGIN=9000 SCENARIO_SEEDS=1..50 batches; grep scenarios ran");
  assert.is(more[0], lines[0]);
  for (const line of more.slice(1)) assert.match(line, /long\/scenarios --shard \S+ 1\.\.50$/);
});

test("the batches fail at their limit, and resume unless a file that they read has changed", () => {
  const [limit, late, resumed, again, refusal] = withBatches(
    `BEGIN=5399 SLOW="sleep 600" batches; touch README.md; batches --resume
     BEGIN=5400 batches --resume | tail -n 1
     mkdir -p docs/reference; touch docs/reference/rpcs.md; batches --resume`,
  );
  assert.is(limit, `# the limit of 90 minutes has passed; ${RESUME}`);
  assert.match(late!, /passed, [1-9]\d* failed/);
  assert.match(resumed!, /^\d+ passed, 0 failed/);
  assert.is(again, resumed);
  assert.match(refusal!, "no earlier run");
});

test("a step does not start after the deadline", () => {
  const { status, stdout } = bash("deadline=0; step echo 1 passed, 0 failed; conclude");
  assert.is(status, 1);
  assert.match(stdout, /^not started: the deadline has passed\n/);
});

test("interrupted batches end their steps", () => {
  const lines = withBatches(
    `mkfifo .git/pid; SLOW='echo $$ >.git/pid; exec sleep 600' bash .ci/batches >.git/out &
     read -r pid <.git/pid; kill $!; wait $!; echo "status $?"; tail -n 1 .git/out
     kill -0 "$pid" || echo ended`,
  );
  assert.equal(lines, ["status 130", `# interrupted; ${RESUME}`, "ended"]);
});

test("npm run check passes its arguments to the named check, and lists the names", () => {
  const check = (...args: string[]): ReturnType<typeof bash> =>
    bash(
      `for name in npm bash node; do ln -s /bin/echo "$work/$name"; done
       PATH=$work:$PATH "$BASH" "\${0%/*}/check" "$@" 2>&1`,
      ...args,
    );
  assert.is(check("release", "--resume").stdout, ".ci/release --resume\n");
  assert.is(check("ci").stdout, ".ci/run\n");
  assert.match(
    check("macos", "raft/").stdout,
    /^run -s build\n.* dist\/test\/tools\/macos\/main.js raft\/\n$/,
  );
  for (const { status, stdout } of [check(), check("setup.sh")]) {
    assert.is(status, 2);
    assert.match(stdout, "ci release batches");
  }
});

test.run();
