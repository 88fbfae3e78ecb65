/** `rutile playground` as a shell sees it: ordinary mistakes, and Ctrl-C at any time. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { open } from "rutile/embedded";
import { portsFrom } from "../../../playground/playground.ts";
import { freePortRange } from "../../../bench/cluster/ports.ts";
import { waitFor } from "../../../bench/cluster/processes.ts";
import { useOf } from "../../../runtime/files/lock.ts";
import { suite } from "../../harness.ts";
import { eventually } from "../../rig/runtime/eventually.ts";

const test = suite("runtime/playground");

const CLI = fileURLToPath(new URL("../../../cli/main.js", import.meta.url));

/** Its status and all it has said. It gets a Ctrl-C so long after its first word. */
function run(args: readonly string[], interruptMs = 20_000): Promise<readonly [number, string]> {
  const child = spawn(process.execPath, [CLI, "playground", ...args]);
  let timer: NodeJS.Timeout | undefined;
  child.stdout.once("data", () => {
    timer = setTimeout(() => child.kill("SIGINT"), interruptMs);
  });
  let said = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding("utf8").on("data", (text: string) => (said += text));
  }
  return new Promise((resolve) => {
    child.once("close", (status) => {
      clearTimeout(timer);
      resolve([status ?? -1, said]);
    });
  });
}

async function withDirectory(body: (directory: string) => Promise<void>): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), "rutile-playground-"));
  try {
    await body(directory);
  } finally {
    rmSync(directory, { recursive: true });
  }
}

test("a directory that cannot be used, or has more stores than are started, is refused at once", () =>
  withDirectory(async (directory) => {
    const file = join(directory, "file");
    writeFileSync(file, "");
    for (const name of ["pd", "store-1", "store-2"]) mkdirSync(join(directory, name));
    const [unusable, fewer] = await Promise.all([
      run([`--data-dir=${file}`]),
      run([`--data-dir=${directory}`, "--stores=1"]),
    ]);
    assert.is(unusable[0], 2);
    assert.match(unusable[1], /^error: cannot use .*file: file already exists\n$/);
    assert.is(fewer[0], 2);
    assert.match(fewer[1], /^error: .* has the data of 2 stores \(store-1, store-2\): .*\n$/);
  }));

test("an embedded database is refused and still opens, unless its store runs", () =>
  withDirectory(async (directory) => {
    const port = await freePortRange(20);
    const args = [`--data-dir=${directory}`, `--port-base=${port}`];
    const first = await open(directory);
    await first.client.put("k", "v");
    await first.close();
    // A start that failed early leaves this behind.
    mkdirSync(join(directory, "store-1"));
    const [status, said] = await run(args, 60_000);
    assert.is(status, 1, said);
    assert.match(said, /holds an embedded database .*: use another directory, /);
    const again = await open(directory);
    assert.is(new TextDecoder().decode(await again.client.get("k")), "v");
    await again.close();
    const store = spawn(
      process.execPath,
      [
        CLI,
        "tikv-server",
        `--data-dir=${join(directory, "store")}`,
        `--pd=127.0.0.1:${port}`,
        `--addr=127.0.0.1:${port + 10}`,
        `--status-addr=127.0.0.1:${port + 11}`,
      ],
      { stdio: "ignore" },
    );
    const closed = once(store, "close");
    try {
      await waitFor(
        "the store's lock",
        60_000,
        async () => useOf(join(directory, "store")) !== undefined,
      );
      const [served, output] = await run([...args, "--stores=1", "--once"], 60_000);
      assert.is(served, 0, output);
    } finally {
      store.kill("SIGKILL");
      await closed;
    }
  }));

test("Ctrl-C ends it cleanly whatever it is doing", () =>
  withDirectory(async (directory) => {
    const port = await freePortRange(80);
    for (const [i, interruptMs] of [0, 300, 700, 1500].entries()) {
      const args = [`--data-dir=${join(directory, String(i))}`, `--port-base=${port + 20 * i}`];
      const [status, said] = await run(args, interruptMs);
      assert.is(status, 0, said);
      assert.match(said, /\nStopped\.\n$/, `after ${interruptMs} ms`);
      assert.not.match(said, "✗");
    }
  }));

test("a lost store is named with its id, and the playground ends with its last node", () =>
  withDirectory(async (directory) => {
    const port = await freePortRange(8);
    const args = [
      CLI,
      "playground",
      `--data-dir=${directory}`,
      `--port-base=${port}`,
      "--stores=1",
    ];
    const child = spawn(process.execPath, args);
    const closed = once(child, "close");
    let said = "";
    for (const stream of [child.stdout, child.stderr])
      stream.setEncoding("utf8").on("data", (text: string) => (said += text));
    try {
      await eventually("the playground serves", () => said.includes("Serving."));
      const children = readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, "utf8");
      const [pd, store] = children.trim().split(" ").map(Number);
      process.kill(store!, "SIGKILL");
      await eventually("the store is named", () =>
        /store-1 \(store 1 at 127\S+\) was killed/.test(said),
      );
      process.kill(pd!, "SIGKILL");
      assert.equal(await closed, [1, null]);
      assert.match(said, /pd was killed by SIGKILL\n.*all nodes have ended.*\n$/);
    } finally {
      child.kill("SIGINT");
      await closed;
    }
  }));

test("a --tidb that cannot be run is refused before any node starts", () =>
  withDirectory(async (directory) => {
    const [status, said] = await run(["--data-dir", directory, "--tidb", join(directory, "none")]);
    assert.is(status, 2);
    assert.match(said, /^error: --tidb: cannot run .*none/);
  }));

test("if TiDB ends before it opens its log, its own words are shown", () =>
  withDirectory(async (directory) => {
    const mock = join(directory, "tidb-server");
    const script = `#!${process.execPath}\nconsole.log("invalid config"); process.exitCode = 1;`;
    writeFileSync(mock, script, { mode: 0o755 });
    const args = [`--data-dir=${join(directory, "data")}`, `--port-base=${await freePortRange(8)}`];
    const [status, said] = await run([...args, "--stores=1", `--tidb=${mock}`, "--once"], 60_000);
    assert.is(status, 1, said);
    assert.match(said, /invalid config\n.*ended with status 1\n/);
  }));

test("nodes and TiDB are found on ports that `fetch` refuses, as it does 10080", () =>
  withDirectory(async (directory) => {
    const mock = join(directory, "tidb-server");
    const script = `#!${process.execPath}
      const port = process.argv.find((one) => one.startsWith("-status=")).slice(8);
      require("node:http").createServer((_, reply) => reply.end("{}")).listen(port, "127.0.0.1");`;
    writeFileSync(mock, script, { mode: 0o755 });
    const portBase = 6669 - portsFrom(0, 1).status - 2;
    const args = [`--data-dir=${join(directory, "data")}`, `--port-base=${portBase}`];
    const [status, said] = await run([...args, "--stores=1", `--tidb=${mock}`, "--once"], 60_000);
    assert.is(status, 0, said);
    assert.match(said, /✓ TiDB/);
  }));

test.run();
