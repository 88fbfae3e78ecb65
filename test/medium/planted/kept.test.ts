import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { afterRun, suite } from "../../harness.ts";
import { BUGS } from "../../tools/planted/bugs.ts";
import type { Player } from "../../tools/planted/engines.ts";
import { keepShrunk, keptOf, linesIn, MOST_LINES, wholeRunOf } from "../../tools/planted/kept.ts";

const test = suite("kept schedules");
const FOLDER = "scenarios/regressions";
const root = fileURLToPath(new URL("../../../..", import.meta.url));
const scratch = mkdtempSync(join(tmpdir(), "rutile-kept-"));
mkdirSync(join(scratch, FOLDER), { recursive: true });
afterRun(() => rmSync(scratch, { recursive: true }));

test(`no kept schedule has more than ${MOST_LINES} lines`, () => {
  const tooLong = readdirSync(join(root, FOLDER))
    .filter((name) => name.endsWith(".schedule"))
    .filter((name) => linesIn(readFileSync(join(root, FOLDER, name))) > MOST_LINES);
  assert.equal(tooLong, [], `run "npm run planted -- --refresh" for ${tooLong.join(", ")}`);
});

/** What is kept of a failure that shrinks to this many operations. */
async function keptWith(count: number) {
  const bug = BUGS[0]!;
  const operations = Array.from({ length: count }, (_, i) => ({
    client: "part",
    number: i,
    atUs: i,
  }));
  const shrunk = { drawn: [], strikes: [], operations, fates: [] };
  const withBug: Player = (file, shrinkRuns) =>
    Promise.resolve({
      file: shrinkRuns === undefined ? file : { ...file, schedule: shrunk },
      cpuSeconds: 0,
    });
  const whole = wholeRunOf({ scenario: "sql-functions", seed: "1", check: "assertions" });
  assert.ok(await keepShrunk(scratch, bug, withBug, whole, 30));
  return keptOf(scratch, bug)!.schedule;
}

test("a failure that shrinks enough is kept as its operations", async () => {
  assert.is((await keptWith(3)).operations.length, 3);
});

test("a failure that stays too long is kept as its whole run", async () => {
  const { drawn, operations } = await keptWith(MOST_LINES);
  assert.equal([drawn, operations], [["*"], []]);
});

test.run();
