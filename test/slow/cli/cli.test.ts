/** The command line as a shell sees it: what is printed where, and the exit status. */
import { execFile, execFileSync, spawn } from "node:child_process";
import type { ChildProcess } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { freePort } from "../../../bench/cluster/ports.ts";
import { suite } from "../../harness.ts";

const test = suite("cli");

const CLI = fileURLToPath(new URL("../../../cli/main.js", import.meta.url));

interface Outcome {
  readonly status: number;
  readonly out: string;
  readonly err: string;
}

const run = (...args: readonly string[]): Promise<Outcome> => runIn({}, ...args);

/** Runs the command with additional environment variables. */
function runIn(
  variables: Readonly<Record<string, string>>,
  ...args: readonly string[]
): Promise<Outcome> {
  const options = { timeout: 20_000, env: { ...process.env, ...variables } };
  return new Promise((resolve) => {
    execFile(process.execPath, [CLI, ...args], options, (error, out, err) => {
      resolve({ status: typeof error?.code === "number" ? error.code : 0, out, err });
    });
  });
}

async function withDirectory(body: (directory: string) => Promise<void>): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), "rutile-cli-"));
  try {
    await body(directory);
  } finally {
    rmSync(directory, { recursive: true });
  }
}

test("the built command is executable, as npx needs it in a clone", () => {
  assert.match(execFileSync(CLI, ["--help"], { encoding: "utf8" }), "tikv-server");
});

test("the version and a built-in scenario load no client of the network", async () => {
  const probe = `process.on("exit", () => console.error(process.moduleLoadList.join()))`;
  const env = { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(probe)}` };
  for (const args of [["--version"], ["sim", "list"]]) {
    const { status, err } = await runIn(env, ...args);
    assert.equal([status, /NativeModule fs\b/.test(err), err.includes("http2")], [0, true, false]);
  }
});

test("the version and the help go to standard output with status 0", async () => {
  const [version, help, ...commands] = await Promise.all([
    run("--version"),
    run("--help"),
    ...["pd-server", "tikv-server", "playground"].map((command) => run(command, "--help")),
  ]);
  assert.match(version.out, /^rutile \d+\.\d+\.\d+\n$/);
  for (const command of ["pd-server", "tikv-server", "playground", "chaos", "sim"]) {
    assert.match(help.out, command);
  }
  for (const outcome of [version, help, ...commands]) {
    assert.equal([outcome.status, outcome.err], [0, ""]);
  }
});

test("wrong usage is one line that names what is wrong, with status 2", async () => {
  const cases: readonly (readonly [readonly string[], RegExp])[] = [
    [["tikv-server", "--nonsense"], /^error: unknown option '--nonsense'\n$/],
    [["pd-server", "--data-dri", "x"], /^error: unknown option '--data-dri' \(did .*--data-dir/],
    [["nonsense"], /^error: unknown command 'nonsense'\n$/],
    [["tikv-server", "--addr", "nowhere"], /^error: .*'nowhere'.* "host:port"\.\n$/],
    [["tikv-server", "--labels", "zone=a b"], /^error: invalid label "zone=a b": use only .*\n$/],
    [["tikv-server", "extra"], /^error: too many arguments.*\n$/],
    [["playground", "--stores", "0"], /^error: .* whole number from 1 to 16\.\n$/],
    [["pd-server", "--initial-cluster", "x"], /^error: --initial-cluster must have .* not x\n$/],
    [["tikv-server", "--config", "/nowhere"], /^error: cannot read the configuration: .*\n$/],
  ];
  const outcomes = await Promise.all(cases.map(([args]) => run(...args)));
  for (const [i, [args, expected]] of cases.entries()) {
    const outcome = outcomes[i];
    assert.match(outcome?.err ?? "", expected);
    assert.equal([outcome?.status, outcome?.out], [2, ""], args.join(" "));
  }
});

test("an unknown configuration key is named with its file and line", () =>
  withDirectory(async (directory) => {
    const file = join(directory, "tikv.toml");
    writeFileSync(file, '[server]\naddr = "127.0.0.1:1"\n[raftstore]\nraft-tick = 1\n');
    const outcome = await run("tikv-server", "--config", file);
    assert.is(
      outcome.err,
      `error: ${file}:4: unknown configuration key raftstore.raft-tick (correct or remove it)\n`,
    );
    assert.is(outcome.status, 2);
  }));

/** Starts a placement member and waits until it answers. */
async function startMember(directory: string, client: number, peer: number): Promise<ChildProcess> {
  const child = spawn(process.execPath, [CLI, ...memberArgs(directory, client, peer)], {
    stdio: ["ignore", "ignore", "pipe"],
  });
  const deadline = Date.now() + 10_000;
  while (Date.now() < deadline) {
    const answer = await fetch(`http://127.0.0.1:${client}/pd/api/v1/ping`).catch(() => undefined);
    if (answer?.ok === true) return child;
    await new Promise((resolve) => setTimeout(resolve, 30));
  }
  throw new Error("the member does not answer");
}

const memberArgs = (directory: string, client: number, peer: number): readonly string[] => [
  "pd-server",
  `--data-dir=${directory}`,
  `--client-urls=http://127.0.0.1:${client}`,
  `--peer-urls=http://127.0.0.1:${peer}`,
];

test("a member holds its port and directory against others, and stops when it is told", () =>
  withDirectory(async (directory) => {
    const [client, peer, other, another] = await Promise.all([
      freePort(),
      freePort(),
      freePort(),
      freePort(),
    ]);
    const data = join(directory, "data");
    const fresh = join(directory, "fresh");
    const member = await startMember(data, client, peer);
    const exited = new Promise<number | null>((resolve) => member.once("exit", resolve));
    const [held, inUse] = await Promise.all([
      run(...memberArgs(data, other, another)),
      run(...memberArgs(fresh, client, another)),
    ]);
    assert.is(held.status, 1);
    assert.match(held.err, /data directory .* is in use by another process/);
    assert.is(inUse.status, 1);
    assert.match(inUse.err, `cannot listen on 127.0.0.1:${client}: the port is in use`);
    // It gave up before it had written anything.
    assert.equal(readdirSync(fresh), []);
    member.kill("SIGTERM");
    assert.is(await exited, 0);
  }));

test("commands that the simulator prints begin as the one that has started it", async () => {
  const printed = async (env: Readonly<Record<string, string>>): Promise<string> =>
    (await runIn(env, "sim", "debug", "nothing", "--seed", "1")).err;
  assert.match(await printed({}), '"npm run sim -- list --all" shows them');
  const RUTILE_COMMAND = "npm run planted -- sim C01";
  assert.match(
    await printed({ RUTILE_COMMAND }),
    '"npm run planted -- sim C01 list --all" shows them',
  );
});

/** The files and sources that a command has loaded, by their paths in the project. */
async function loadedBy(status: number, ...args: string[]): Promise<readonly string[]> {
  const paths: string[] = [];
  await withDirectory(async (directory) => {
    // The coverage file names every script that the process has loaded.
    assert.is((await runIn({ NODE_V8_COVERAGE: directory }, ...args)).status, status);
    const text = readFileSync(join(directory, readdirSync(directory)[0]!), "utf8");
    const dist = new URL("../../../", import.meta.url).href;
    for (const { url } of (JSON.parse(text) as { result: { url: string }[] }).result) {
      if (!url.startsWith(dist)) continue;
      // A bundle names each of its sources in a comment.
      const sources = readFileSync(new URL(url), "utf8").matchAll(/^\/\/ (\w+\/\S+\.ts)$/gm);
      paths.push(url.slice(dist.length), ...Array.from(sources, ([, path]) => path!));
    }
  });
  return paths;
}

test("a node loads neither the operator's tools nor the simulator", async () => {
  const toolsLoadedBy = async (command: string): Promise<readonly string[]> =>
    (await loadedBy(0, command, "--help")).filter(
      (path) =>
        !/^(bundle|engine|runtime|client|backup|server|cli\/(main|common|server))\b/.test(path) &&
        // The bundle has these two in chunks that nodes share with the embedded mode.
        !["embedded/real-timers.ts", "embedded/directory.ts"].includes(path),
    );
  for (const command of ["pd-server", "tikv-server"])
    assert.equal(await toolsLoadedBy(command), []);
  assert.ok((await toolsLoadedBy("ctl")).some((path) => path.startsWith("cli/ctl/")));
});

test("the commands for a cluster's data load no node", async () => {
  const get = await loadedBy(0, "ctl", "get", "--help");
  const backup = await loadedBy(1, "backup", "no-such-backup", "--verify-only");
  assert.ok(get.includes("cli/ctl/live/data.ts") && backup.includes("cli/backup/commands.ts"));
  const nodesIn = (paths: readonly string[]): readonly string[] =>
    ["engine/store/open.ts", "engine/placement/index.ts"].filter((path) => paths.includes(path));
  assert.equal(nodesIn([...get, ...backup]), []);
  assert.is(nodesIn(await loadedBy(0, "ctl", "recover-pd", "--help")).length, 2);
});

test.run();
