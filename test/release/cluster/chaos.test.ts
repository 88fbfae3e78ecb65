/** `rutile chaos` as a shell sees it, with real nodes. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { freePortRange } from "../../../bench/cluster/ports.ts";
import { waitFor } from "../../../bench/cluster/processes.ts";
import { CURRENT_CLI } from "../../../bench/released.ts";
import type { Fault } from "../../../chaos/faults/choices.ts";
import { loadSchedule, saveSchedule } from "../../../chaos/schedule.ts";
import { shellWord } from "../../../runtime/system.ts";
import { suite } from "../../harness.ts";
import { needsLinux } from "../../rig/systems/needs.ts";

const tests = suite("cluster/chaos");

const PROGRAM = [
  process.execPath,
  fileURLToPath(new URL("../../rig/cluster/chaos-program.js", import.meta.url)),
];
const inShell = (...args: readonly string[]): string =>
  [...PROGRAM, ...args].map((word) => shellWord(word)).join(" ");

let folder = "";

/** A test with a new working directory, which also has the command's temporary one. */
function test(title: string, body: () => Promise<void>): void {
  tests(title, async () => {
    folder = mkdtempSync(join(tmpdir(), "rutile-test-chaos-"));
    mkdirSync(join(folder, "tmp"));
    await body().finally(() => rmSync(folder, { recursive: true, force: true }));
  });
}

const until = (what: string, holds: () => boolean): Promise<void> =>
  waitFor(what, 300_000, () => Promise.resolve(holds()));

function start(...args: readonly string[]) {
  const env = { ...process.env, TMPDIR: join(folder, "tmp") };
  const child = spawn(process.execPath, [CURRENT_CLI, "chaos", ...args], { cwd: folder, env });
  const state = { said: "" };
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding("utf8").on("data", (text: string) => (state.said += text));
  const ended = once(child, "close").then(([status]) => status as number | null);
  return { child, state, ended };
}

/** Returns what the command has printed. */
async function chaos(status: number, ...args: readonly string[]): Promise<string> {
  const { state, ended } = start(...args);
  assert.is(await ended, status, state.said);
  assert.equal(readdirSync(join(folder, "tmp")), []);
  return state.said;
}

function save(stores: number, members: number, faults: readonly Partial<Fault>[]): void {
  const usual = { number: 1, moment: "request", variant: "time", seconds: 0.1 };
  const all = faults.map((fault) => ({ ...usual, ...fault }) as Fault);
  saveSchedule(join(folder, "faults.json"), { stores, members, faults: all });
}

const childrenOf = (pid: number): readonly number[] =>
  (readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").match(/\d+/g) ?? []).map(Number);

function isRunning(pid: number): boolean {
  try {
    return !readFileSync(`/proc/${pid}/stat`, "utf8").includes(") Z ");
  } catch {
    return false;
  }
}

test("the program gets the address, and its arguments stay text", async () => {
  const script = "console.log(process.env.RUTILE_PD, process.env.PD_ADDRS, process.argv.slice(1))";
  const args = ["x={pd}", "$(exit 1); *", "--seed"];
  const said = await chaos(0, "--faults", "none", "--", process.execPath, "-e", script, ...args);
  assert.match(
    said,
    /^(127\.0\.0\.1:\d+) \1 \[ 'x=\1', '\$\(exit 1\); \*', '--seed' \]\nseed 1: pa/,
  );
});

test("a run that cannot be made has status 2", async () => {
  assert.match(await chaos(2, "--faults", "hold,other", "true"), /must be a list of all, none/);
  assert.match(await chaos(2, "--replay", "missing.json", "true"), /cannot read missing\.json/);
  assert.match(await chaos(2, "--seeds", "1..2"), /--seeds needs a program/);
  assert.match(await chaos(2, "--check", "", "true"), /--check is empty/);
  assert.match(await chaos(2, "--out", "missing/a.json", "true"), /cannot write missing/);
  assert.match(await chaos(2, "--", "./missing"), /^error: cannot start \.\/missing/);
  assert.match(await chaos(2, "--", "echo hi"), /Put no quotes/);
  assert.match(await chaos(2, "--check", "./missing", "true"), /the check exited with status 127/);
  const said = await chaos(2, "--setup", "echo why; exit 3", "true");
  assert.is(said, "error: the setup exited with status 3\nwhy\n");
});

/** Returns the path of a program that stands for `tidb-server`. `flag` reads its command line. */
function mockTidb(body: string): string {
  const path = join(folder, "tidb-server");
  const flag = `(name) => process.argv.find((one) => one.startsWith(\`-\${name}=\`)).split("=")[1]`;
  const head = `#!${process.execPath}\nconst fs = require("node:fs"), flag = ${flag};`;
  writeFileSync(path, `${head}\n${body}`, { mode: 0o755 });
  return path;
}

const SERVING = `require("node:http")
  .createServer(({ url }, reply) => (url === "/end" ? process.exit(3) : reply.end("{}")))
  .listen(flag("status"), flag("status-host"));
  const seen = [flag("status"), flag("host"), flag("P"), fs.readFileSync(flag("config"))];
  fs.writeFileSync(process.env.TMPDIR + "/../seen", seen.join("\\n"));`;

test("with --tidb the commands get the address of a TiDB on loopback without telemetry", async () => {
  const line = "echo $RUTILE_TIDB $MYSQL_HOST:$MYSQL_TCP_PORT $URL {tidb-port}";
  const flags = ["--tidb", mockTidb(SERVING), "--env", "URL=mysql://{tidb}", "--setup", line];
  const said = await chaos(2, ...flags, "--faults", "none", "true");
  assert.match(said, "error: no statement of the program", "even without faults");
  const [, host, port, setting] = readFileSync(join(folder, "seen"), "utf8").split("\n");
  assert.equal([host, setting], ["127.0.0.1", "enable-telemetry = false"]);
  const address = `${host}:${port}`;
  assert.ok(said.startsWith(`${address} ${address} mysql://${address} ${port}\n`), said);
});

test("without --tidb, a command keeps the text {tidb}", async () => {
  assert.match(await chaos(0, "--faults", "none", "echo", "{tidb}"), /^\{tidb\}\n/);
});

test("a TiDB that is missing, fails to start or ends is not the program's failure", async () => {
  assert.match(await chaos(2, "--tidb", "missing", "true"), /cannot run .*missing.*tidb-server\n$/);
  assert.match(await chaos(2, "--env", "A={tidb}", "true"), "{tidb} needs --tidb");
  assert.match(
    await chaos(2, "--tidb", mockTidb(""), "false"),
    /did not start[^]*Check that --tidb/,
  );
  const fatal = `fs.writeFileSync(flag("log-file"), "[now] [FATAL] why\\n"); process.exit(1);`;
  assert.match(await chaos(2, "--tidb", mockTidb(fatal), "false"), /did not start[^]*FATAL\] why/);
  const end = `fetch("http://127.0.0.1:" + parseInt(fs.readFileSync("seen")) + "/end")`;
  const flags = ["--tidb", mockTidb(SERVING), "--faults", "none"];
  const said = await chaos(2, ...flags, "--", process.execPath, "-e", end);
  assert.match(said, /error: TiDB ended during the run.*\n.*ended with status 3\n/);
});

test("wrong options are refused before a cluster starts", async () => {
  const fixed = ["--pd-port", "2379", "--jobs", "2", "true"];
  assert.match(await chaos(2, ...fixed), /--jobs cannot be used with --pd-port/);
  assert.match(await chaos(2, "--env", "NAME", "true"), /must be NAME=VALUE/);
  assert.match(await chaos(2, "--faults", "hold,-hold", "true"), /leaves at least one kind/);
});

test("a program without requests has no verdict, and its output is shown", async () => {
  const said = await chaos(2, "--jobs", "2", "--seeds", "1..2", "--", "echo", "3 skipped");
  assert.match(said, /NOT TESTED[^]*3 skipped[^]*error: no request .*\n.*--env NAME=\{pd\}/);
});

test("a disk with too little space is not blamed on the program", async () => {
  writeFileSync(join(folder, "tikv.toml"), '[storage]\nreserve-space = "1000TiB"\n');
  const said = await chaos(2, "--faults", "none", "--config", "tikv.toml", "false");
  assert.match(said, /^error: the stores lacked space/);
});

test("PD gets a fixed port, the stores a configuration, and the program variables", async () => {
  const port = await freePortRange(1);
  writeFileSync(join(folder, "tikv.toml"), "[storage]\nenable-ttl = true\n");
  const flags = ["--pd-port", String(port), "--config", "tikv.toml", "--env", "AT=tikv://{pd}"];
  const steps = ["--check", 'echo "$AT"', "--", ...PROGRAM, "expiring", "ttl"];
  save(1, 1, [{ kind: "busy", site: "write ttl" }]);
  const replay = ["--replay", "faults.json", "--repeats", "1", "--verbose"];
  const said = await chaos(0, ...replay, ...flags, ...steps);
  assert.match(said, `tikv://127.0.0.1:${port}\n`);
});

test("a repeated deposit is found, explained, saved, replayed and shrunk", async () => {
  // The setup's lock and the unanswered commit must be resolved in a keyspace too.
  const keyspace = ["--keyspace", "shop", "--env", "KEYSPACE=shop", "--repeats", "1"];
  const steps = ["--setup", inShell("load"), "--check", inShell("audit"), ...keyspace];
  const program = ["--", ...PROGRAM, "deposit"];
  const said = await chaos(1, "--faults", "lost-answer", ...steps, ...program);
  assert.match(said, /FAILED .*: the check exited with status 1\n[^]*the balance is setup\+\+/);
  assert.match(said, /of balance: this commit took effect, and its client got no answer/);
  assert.match(said, "A run without faults passed.\nThe schedule failed in 1 of 1 replay.");
  const output = readFileSync(join(folder, /chaos-\d+\.output\.log/.exec(said)![0]), "utf8");
  assert.match(output, /--- the program ---[^]*--- the check ---[^]*the balance is setup\+\+/);
  const [lost] = loadSchedule(join(folder, /chaos-\d+\.json/.exec(said)![0])).faults;
  save(1, 1, [
    { kind: "busy", site: "read balance" },
    { ...lost, number: 1 },
  ]);
  const shrunk = await chaos(1, "--replay", "faults.json", "--shrink", ...steps, ...program);
  assert.match(shrunk, "shrunk to 1 of 2 faults");
  assert.is(loadSchedule(join(folder, "faults.shrunk.json")).faults[0]!.kind, "lost-answer");
});

test("a program that fails anyway is reported as that", async () => {
  const script = `${inShell("write", "one", "two", "three")}; exit 4`;
  const said = await chaos(1, "--faults", "split", "--", "sh", "-c", script);
  assert.match(said, "The program also fails without faults: it exited with status 4.");
});

test("a failure keeps its status if a rerun cannot be made", async () => {
  save(1, 1, []);
  const flags = ["--replay", "faults.json", "--setup", "mkdir once"];
  const said = await chaos(1, ...flags, "--", "sh", "-c", `${inShell("write", "one")}; exit 4`);
  assert.match(said, /replay 1: FAILED[^]*error: the setup exited/);
});

/** Each fault strikes the writes of one key, and all that was acknowledged must be there. */
async function survives(
  stores: number,
  members: number,
  faults: readonly Partial<Fault>[],
): Promise<string> {
  save(stores, members, faults);
  const keys = [...new Set(faults.map(({ site }) => site!.split(" ")[1]!))];
  const flags = ["--replay", "faults.json", "--repeats", "1", "--timeout", "600", "--verbose"];
  const check = ["--check", inShell("verify", ...keys)];
  const { state, ended } = start(...flags, ...check, "--", ...PROGRAM, "rewrite", ...keys);
  // A fault of the cluster waits until the one before has ended.
  const haveActed = (): boolean =>
    (state.said.match(/ s {2}\S+ at /g) ?? []).length >= faults.length;
  await until("all faults act", haveActed).finally(() => writeFileSync(join(folder, "stop"), ""));
  assert.is(await ended, 0, state.said);
  for (const { kind } of faults) assert.match(state.said, new RegExp(`passed .*\\b${kind} \\d`));
  return state.said;
}

test("the faults at requests act, and lose nothing that was acknowledged", async () => {
  const said = await survives(1, 1, [
    { kind: "rollback", site: "commit rolled" },
    { kind: "lost-lock", site: "prewrite locked", variant: "key" },
    { kind: "rollback", site: "prewrite lockedtoo" },
    { kind: "lost-request", site: "commit lost" },
    { kind: "late-commit", site: "commit late", variant: "access" },
    { kind: "cut-off", site: "prewrite cut", moment: "answer" },
    { kind: "failed-read", site: "read unread" },
    { kind: "repeated-write", site: "write rawtwice", moment: "answer", variant: "key" },
    { kind: "late-write", site: "write rawlate", variant: "key" },
    { kind: "partial-batch", site: "write rawpart" },
    { kind: "split", site: "prewrite split" },
    { kind: "merge", site: "prewrite merged" },
    { kind: "store-restart", site: "prewrite restarted", variant: "leader" },
  ]);
  assert.match(said, /commit of rolled\/1, rolled\/2: .* rolled it back: it did not commit/);
  assert.match(said, /prewrite of lockedtoo\/1, .* rolled it back: it did not commit/);
  assert.match(said, "its region split at split/2");
});

test("the faults of nodes act, and lose nothing that was acknowledged", async () => {
  const said = await survives(4, 3, [
    { kind: "new-leader", site: "prewrite elected" },
    { kind: "move", site: "prewrite moved" },
    { kind: "new-pd-leader", site: "prewrite resigned" },
    { kind: "store-pause", site: "prewrite paused", variant: "leader" },
    { kind: "pd-kill", site: "prewrite killed", variant: "all" },
    { kind: "blackout", site: "commit blackout", moment: "answer", variant: "all" },
  ]);
  assert.match(said, /after the store had carried it out, all nodes were killed/);
});

/**
 * A child in its own session, a daemon whose parent has ended, and a child that ignores SIGTERM.
 */
const WITH_CHILDREN = `setsid sleep 600 & echo child $!
(setsid sleep 600 >/dev/null 2>&1 & echo child $!)
trap '' TERM; sleep 600 & echo child $!; echo child $$; echo started; wait`;

for (const [how, status] of [
  ["SIGINT", 130],
  ["SIGKILL", null],
  ["a timeout", 1],
] as const) {
  test(`no process and no directory is left after ${how}`, async () => {
    needsLinux("/proc");
    const timeout = how === "a timeout" ? "2" : "600";
    const { child, state, ended } = start(
      "--faults",
      "none",
      "--timeout",
      timeout,
      "--",
      "sh",
      "-c",
      WITH_CHILDREN,
    );
    await until("the program starts", () => state.said.includes("started"));
    const own = childrenOf(child.pid!);
    const pids = [...own, ...[...state.said.matchAll(/child (\d+)/g)].map(([, id]) => Number(id))];
    assert.ok(pids.length >= 8);
    // A paused node would not notice that the command has ended.
    if (how === "SIGKILL") process.kill(own[1]!, "SIGSTOP");
    if (how !== "a timeout") child.kill(how);
    assert.is(await ended, status, state.said);
    const isClean = (): boolean =>
      !pids.some(isRunning) && readdirSync(join(folder, "tmp")).length === 0;
    await until("all is removed", isClean);
    if (how === "a timeout") assert.match(state.said, "was ended after the timeout of 2 s");
  });
}

test("without a program the cluster serves until Ctrl-C", async () => {
  const { child, state, ended } = start("--faults", "split");
  await until("it serves", () => state.said.includes("Ctrl-C"));
  const env = { ...process.env, RUTILE_PD: /127\.0\.0\.1:\d+/.exec(state.said)![0] };
  const client = spawn(PROGRAM[0]!, [PROGRAM[1]!, "write", "one", "two", "three"], { env });
  const [status] = await once(client, "close");
  child.kill("SIGINT");
  assert.equal([status, await ended], [0, 0]);
  assert.match(state.said, /split at .*\nStopped: passed/);
});

tests.run();
