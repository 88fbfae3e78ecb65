/** What must work on a developer's machine. The check `macos` runs it too. */
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import * as assert from "uvu/assert";
import { open, restore } from "../../../../embedded/index.ts";
import { lockDirectory, probeLocks, statOf } from "../../../../runtime/files/lock.ts";
import { failureOf, get, put, using } from "../../../rig/embedded/databases.ts";
import { afterRun, suite } from "../../../harness.ts";
import { IS_WINDOWS, needsLinux } from "../../../rig/systems/needs.ts";
import { freePortRange } from "../../../../bench/cluster/ports.ts";

const test = suite("uses on every system");

const ROOT = fileURLToPath(new URL("../../../../../", import.meta.url));
const CLI = join(ROOT, "dist/cli/main.js");
const EMBEDDED = new URL("../../../../bundle/embedded.js", import.meta.url);
const root = mkdtempSync(join(tmpdir(), "rutile für alle "));
afterRun(() => rmSync(root, { recursive: true }));

function node(expected: number, ...args: string[]): string {
  const { status, stdout, stderr } = spawnSync(process.execPath, args, {
    cwd: root,
    encoding: "utf8",
  });
  assert.is(status, expected, stdout + stderr);
  return stdout + stderr;
}

const rutile = (...args: string[]): string => node(0, CLI, ...args);

/** An empty folder that Finder and Explorer have shown. */
function browsedFolder(name: string): string {
  const path = join(root, name);
  mkdirSync(path);
  for (const file of [".DS_Store", "desktop.ini"]) writeFileSync(join(path, file), "");
  return path;
}

/** Runs `program` with a `client` until it sends a message, then does `work`, and kills it. */
async function whileOpen(
  directory: string,
  program: string,
  work: (holder: ChildProcess) => Promise<void>,
): Promise<void> {
  const script = `const { open } = await import("${EMBEDDED.href}");
    const { client } = await open(process.argv[1], { memoryBytes: 32 << 20 }); ${program}`;
  const holder = spawn(process.execPath, ["--input-type=module", "-e", script, directory], {
    stdio: ["ignore", "ignore", "inherit", "ipc"],
  });
  const exit = once(holder, "exit");
  try {
    await Promise.race([once(holder, "message"), exit]);
    assert.is(holder.exitCode, null);
    await work(holder);
  } finally {
    holder.kill("SIGKILL");
    await exit;
  }
}

test("a playground serves a backup, ends with its process, starts again and stops cleanly", async () => {
  const port = await freePortRange(8);
  const [args, pd] = [["playground", `--port-base=${port}`], `--pd=127.0.0.1:${port}`];
  const playground = spawn(process.execPath, [CLI, ...args], { cwd: root });
  try {
    let output = "";
    for await (const line of createInterface({ input: playground.stdout })) {
      output += `${line}\n`;
      if (line.startsWith("Serving.")) break;
    }
    assert.match(output, /3 replicas.*Serving/s, output);
    rutile("ctl", pd, "put", "user/1", "Ada");
    rutile("backup", pd, "backup");
  } finally {
    playground.kill("SIGKILL");
  }
  // Only a node that stops in order removes its lock.
  const entries = (): string => readdirSync(join(root, "rutile-data"), { recursive: true }).join();
  while (entries().includes("lock.")) await sleep(100);
  assert.match(rutile(...args, "--once"), /existing data.*Stopped\.\n$/s);
  assert.not.match(entries(), "lock.");
  rutile("restore", "backup", "--data-dir=from-cluster");
  assert.is(await using(join(root, "from-cluster"), (db) => get(db, "user/1")), "Ada");
});

test("an embedded database is shared, or Windows refuses that with the reason", async () => {
  const directory = join(root, "shared");
  const opening = open(directory, { shared: true });
  if (IS_WINDOWS) return assert.match(await failureOf(opening), /^refused: .*Unix socket.*Windows/);
  const owner = await opening;
  const guest = await open(directory, { shared: true });
  await put(guest, "key", "value").finally(owner.close);
  assert.is(await get(guest, "key").finally(guest.close), "value");
});

test("an embedded database that is killed while it writes keeps every acknowledged put", async () => {
  const directory = browsedFolder("killed");
  const acknowledged: number[] = [];
  for (let round = 0; round < 3; round++) {
    const program = `for (let i = 1; ; i++) {
      await client.put(i + " of ${round}", String(i).padEnd(100_000));
      if (i >= 100) process.send(i);
    }`;
    acknowledged.push(100);
    await whileOpen(directory, program, async (holder) => {
      holder.on("message", (count: number) => (acknowledged[round] = count));
      assert.match(await failureOf(open(directory)), `in use by another process, ${holder.pid}`);
    });
  }
  assert.ok(readdirSync(join(directory, "store")).some((name) => name.startsWith("table-")));
  await using(directory, async (database) => {
    for (const [round, count] of acknowledged.entries())
      for (let i = 1; i <= count; i++)
        assert.ok(
          (await get(database, `${i} of ${round}`)) === String(i).padEnd(100_000),
          `put ${i}`,
        );
  });
});

test("a suspended holder keeps its lock beyond any backlog, and a killed one loses it", async () => {
  const directory = join(root, "suspended");
  const store = join(directory, "store");
  const blocks =
    "process.send(0, () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0))";
  await whileOpen(directory, blocks, async (holder) => {
    // Windows has no such signal, so there the holder only blocks its thread.
    if (!IS_WINDOWS) holder.kill("SIGSTOP");
    for (let i = 0; i < 1100; i++) await probeLocks(store);
    assert.not(lockDirectory(store, await probeLocks(store)).ok);
    assert.not(lockDirectory(store).ok);
    assert.match(await failureOf(open(directory, { readOnly: true })), "is in use");
  });
  await using(directory, (database) => get(database, "key"), { readOnly: true });
  await using(directory, (database) => put(database, "key", "value"));
  assert.not.match(readdirSync(store).join(), "lock.");
});

test("a suspended process whose socket refuses keeps its lock while its claim is open", async () => {
  needsLinux("/proc");
  const store = join(root, "refusing/store");
  await whileOpen(join(root, "refusing"), "process.send(0)", async (holder) => {
    holder.kill("SIGSTOP");
    while (statOf(holder.pid!)?.[0] !== "T") await sleep(10);
    const { name } = readdirSync(store, { withFileTypes: true }).find((one) => one.isSocket())!;
    rmSync(join(store, name));
    writeFileSync(join(store, name), "");
    assert.not(lockDirectory(store, await probeLocks(store)).ok);
  });
});

test("a full and an incremental backup to folders are restored", async () => {
  const [full, next] = [browsedFolder("full"), join(root, "next")];
  await using(":memory:", async (database) => {
    await put(database, "a", "1");
    await database.backup(full);
    await put(database, "b", "2");
    await database.backup(next, { base: full });
  });
  assert.match(readFileSync(join(next, "manifest.json"), "utf8"), '"../full"');
  await restore(next, join(root, "restored"));
  const values = await using(join(root, "restored"), (db) =>
    Promise.all([get(db, "a"), get(db, "b")]),
  );
  assert.equal(values, ["1", "2"]);
});

test("a campaign continues from a torn journal", () => {
  const journal = join(browsedFolder("campaign"), "runs.jsonl");
  const args = "sim crash-storm --seeds 1..2 --duration 2s --jobs 1 --dir campaign".split(" ");
  rutile(...args);
  const text = readFileSync(journal, "utf8");
  writeFileSync(journal, text.slice(0, text.lastIndexOf('"type":"run"')));
  rutile(...args);
  const lines = readFileSync(journal, "utf8").trim().split("\n");
  const records = lines.map((line) => JSON.parse(line) as { type: string; seed?: number });
  assert.equal(
    records.filter(({ type }) => type === "run").map(({ seed }) => seed),
    [1, 2],
  );
});

test("the README's property test finds its bug", () => {
  assert.match(
    node(1, join(ROOT, "examples/overdraft.mjs"), "snapshot"),
    "Possible cause: write skew",
  );
});

test.run();
