/**
 * Applications, scripts and commands start and end on one directory, in generated order, five at a
 * time. `STARTS` sets their number, `FC_SEED` their sequence, and `NODES` the paths of Node to draw
 * from, separated by spaces.
 */
import { spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { CURRENT_CLI } from "../../bench/released.ts";
import type { Database } from "../../embedded/index.ts";
import { scratch, text, using } from "../rig/embedded/databases.ts";
import { suite } from "../harness.ts";
import { eventually } from "../rig/runtime/eventually.ts";
import { needsUnix } from "../rig/systems/needs.ts";

const test = suite("embedded: starts and ends");

const PROGRAM = fileURLToPath(new URL("../rig/embedded/starting-process.js", import.meta.url));
const NODES = process.env["NODES"]?.split(" ") ?? [process.execPath];
const AT_ONCE = 5;
const KINDS = ["application", "script", "put", "get", "import", "export"] as const;
const anyStart = fc.record({
  kind: fc.constantFrom(...KINDS, "application", "script"),
  node: fc.constantFrom(...NODES),
  end: fc.constantFrom("close", "exit", "kill"),
  /** How long an application lives, and when any other process is killed. */
  lifeMs: fc.nat(2000),
  pauseMs: fc.nat(500),
});
type Start = typeof anyStart extends fc.Arbitrary<infer T> ? T : never;

function launch(node: string, args: readonly string[]) {
  const child = spawn(node, args);
  const output = { stdout: "", stderr: "" };
  child.stdin.on("error", () => undefined);
  for (const name of ["stdout", "stderr"] as const)
    child[name].on("data", (chunk: Buffer) => (output[name] += String(chunk)));
  return { child, output, ended: once(child, "close") };
}

const ctl = (directory: string, ...args: string[]): string[] =>
  [CURRENT_CLI, "ctl"].concat(args, "--data-dir", directory, "--timeout", "60s");

/** Returns the keys whose writes were acknowledged. Throws if the process has failed. */
async function run(directory: string, name: string, start: Start, known: readonly string[]) {
  const { kind, node, end, lifeMs } = start;
  const imported = Array.from({ length: 50 }, (_, i) => `${name}/${i}`);
  const file = join(scratch(), "rows");
  writeFileSync(
    file,
    imported.map((key) => `${JSON.stringify({ key, value: "value" })}\n`).join(""),
  );
  const last = known.at(-1)!;
  const args = {
    application: [PROGRAM, directory, name, "Infinity", end],
    script: [PROGRAM, directory, name, "1", end],
    put: ctl(directory, "put", name, "value"),
    get: ctl(directory, "get", last),
    import: ctl(directory, "import", file),
    export: ctl(directory, "export", "-", "--prefix", last),
  }[kind];
  const { child, output, ended } = launch(node, args);
  const timer = setTimeout(
    () => (end === "kill" ? child.kill("SIGKILL") : child.stdin.end()),
    lifeMs,
  );
  const [status, signal] = (await ended) as [number | null, string | null];
  clearTimeout(timer);
  const isKilled = child.killed && signal === "SIGKILL";
  assert.ok(
    isKilled || status === 0,
    `${kind} ${name} ended with ${signal ?? status}: ${output.stderr}`,
  );
  if (kind === "application" || kind === "script") return output.stdout.split("\n").slice(0, -1);
  if (isKilled) return [];
  if (kind === "get" || kind === "export")
    assert.match(output.stdout, "value", `${kind} lacks ${last}`);
  return { put: [name], import: imported, get: [], export: [] }[kind];
}

test("no process fails, and every acknowledged write is stored and watched", async () => {
  needsUnix("Unix sockets");
  const seed = Number(process.env["FC_SEED"] ?? randomInt(2 ** 31));
  const starts = await fc.sample(fc.noBias(anyStart), {
    seed,
    numRuns: Number(process.env["STARTS"] ?? 15),
  });
  const directory = scratch();
  const acknowledged = ["first"];
  await using(directory, ({ client }) => client.put("first", "value"));
  const watch = launch(NODES[0]!, ctl(directory, "watch"));
  const failures: string[] = [];
  const watched = (): string[] =>
    watch.output.stdout
      .split("\n")
      .slice(0, -1)
      .map((line) => line.split("  ")[2]!);
  try {
    await eventually("the watch runs", () => watch.output.stderr.includes("watching"));
    const queue = starts.entries();
    const work = async (): Promise<void> => {
      for (const [i, start] of queue) {
        await sleep(start.pauseMs);
        const keys = await run(directory, `p${i}.`, start, acknowledged).catch((error: Error) => {
          failures.push(error.message);
          return [];
        });
        acknowledged.push(...keys);
      }
    };
    await Promise.all(Array.from({ length: AT_ONCE }, work));
    assert.equal(failures, []);
    const stored = new Set<string | undefined>();
    const read = async ({ client }: Database): Promise<void> => {
      for await (const { key } of client.scan()) stored.add(text(key));
      await eventually("the watch catches up", () => {
        assert.is(watch.child.exitCode ?? watch.child.signalCode, null, watch.output.stderr);
        return watched().length >= stored.size - 1;
      });
    };
    await using(directory, read, { shared: true });
    assert.equal(
      acknowledged.filter((key) => !stored.has(key)),
      [],
    );
    assert.equal(new Set(["first", ...watched()]), stored);
  } finally {
    console.log(
      `seed ${seed}: ${starts.length} starts, ${failures.length} failures, ${acknowledged.length} acknowledged writes`,
    );
    watch.child.kill("SIGKILL");
    await watch.ended;
  }
});

test.run();
