import nodeCrypto, { randomInt } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { scheduler, setTimeout as sleepFor } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import * as assert from "uvu/assert";
import { simulate } from "rutile/sim";
import { suite } from "../../harness.ts";
import { CALM, count, failureOf } from "../../rig/proptest/programs.ts";

const test = suite("simulation/guard");

const AMBIENT: readonly (readonly [name: string, ask: () => unknown])[] = [
  ["Date.now()", () => Date.now()],
  ["new Date()", () => new Date()],
  ["performance.now()", () => performance.now()],
  ["Math.random()", () => Math.random()],
  ["crypto.randomUUID()", () => crypto.randomUUID()],
  ["setTimeout()", () => setTimeout(() => undefined, 0)],
  ["timers/promises.setTimeout()", () => sleepFor(0)],
  ["timers/promises.setTimeout()", () => promisify(setTimeout)(0)],
  ["scheduler.wait()", () => scheduler.wait(0)],
  ["AbortSignal.timeout()", () => AbortSignal.timeout(0)],
  ["process.hrtime()", () => process.hrtime()],
  ["process.hrtime.bigint()", () => process.hrtime.bigint()],
  ["crypto.randomUUID()", () => nodeCrypto.randomUUID()],
  ["crypto.randomInt()", () => randomInt(2)],
  ["crypto.getRandomValues()", () => nodeCrypto.getRandomValues(new Uint8Array(1))],
  ["Intl.DateTimeFormat.format()", () => new Intl.DateTimeFormat().format()],
  ["Intl.DateTimeFormat.formatToParts()", () => new Intl.DateTimeFormat().formatToParts()],
  ["fetch()", () => fetch("http://127.0.0.1:1")],
];

for (const [i, [name, ask]] of AMBIENT.entries()) {
  test(`${i + 1}: code that asks ${name} is caught by the line, even where it swallows the error`, async () => {
    const failure = await failureOf(async ({ sleep }) => {
      await sleep(1);
      try {
        ask();
      } catch {
        // As code with a fallback would.
      }
    });
    assert.ok(failure.message.startsWith(`${name} at /`), failure.message);
    assert.match(failure.message, /guard\.test\.js:\d+:\d+: the real world is not part/);
    // Afterwards everybody may ask again; nobody listens at that port.
    await Promise.resolve(ask()).catch(() => undefined);
  });
}

test("code in a folder with parentheses is caught too", async () => {
  const folder = mkdtempSync(join(tmpdir(), "rutile-"));
  try {
    const file = join(folder, "(shop)", "clock.mjs");
    mkdirSync(join(folder, "(shop)"));
    writeFileSync(file, "export const now = () => Date.now();\n");
    const { now } = (await import(pathToFileURL(file).href)) as { readonly now: () => number };
    const failure = await failureOf(async () => now());
    assert.ok(failure.message.startsWith(`Date.now() at ${file}:1:31: `), failure.message);
  } finally {
    rmSync(folder, { recursive: true });
  }
});

test("dates of a given time may be made", async () => {
  const year = new Intl.DateTimeFormat("en", { year: "numeric", timeZone: "UTC" });
  const { value } = await simulate(
    async () => [new Date(0).toISOString(), year.format(0), year.formatToParts(0)[0]?.value],
    CALM,
  );
  assert.equal(value, ["1970-01-01T00:00:00.000Z", "1970", "1970"]);
});

test("a library that asks is named, with the line that called it", async () => {
  const folder = mkdtempSync(join(tmpdir(), "rutile-"));
  try {
    const file = join(folder, "node_modules", "@shop", "log", "index.mjs");
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, "export const log = () => Date.now();\n");
    const { log } = (await import(pathToFileURL(file).href)) as { readonly log: () => number };
    const failure = await failureOf(async () => log());
    assert.match(
      failure.message,
      /^Date\.now\(\) at .*guard\.test\.js:\d+:\d+ \(by @shop\/log\): /,
    );
  } finally {
    rmSync(folder, { recursive: true });
  }
});

test("other code of the same process has the real world meanwhile", async () => {
  const work = { isOver: false, turns: 0 };
  const others = (async () => {
    while (!work.isOver) {
      await new Promise((resolve) => setTimeout(resolve, 0));
      assert.ok(Date.now() > 1e12 && Math.random() < 1);
      work.turns += 1;
    }
  })();
  await simulate(count, CALM);
  work.isOver = true;
  await others;
  assert.ok(work.turns > 1);
});

test("a run that is broken off fails where it is, and not at the end of its time", async () => {
  const failure = await failureOf(async ({ sleep }) => {
    for (;;) {
      await sleep(1000);
      try {
        Date.now();
      } catch {
        // The program continues.
      }
    }
  });
  assert.match(failure.message, /^Date\.now\(\) at /);
  assert.not.match(failure.message, /faults end/);
});

test.run();
