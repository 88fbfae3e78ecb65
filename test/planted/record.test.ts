import { mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { suite } from "../harness.ts";
import { BUDGETS } from "./bug.ts";
import { bugCalled, caughtAfter, inVain } from "./entries.ts";
import { pagesOf, trackRecordOf, withTables, writePages } from "./pages.ts";
import { addHunt, type Entry, HUNTS, readHunts } from "./record.ts";
import { nextHunt } from "./recording.ts";
import { lineOf, rowOf } from "./report.ts";

const test = suite("planted bugs: record");

const bug = bugCalled("R01");

test("seeds are told by the hunt in the middle and the longest, and checks by how often", () => {
  const seen = (check: string): Partial<Entry> => ({
    caught: { scenario: "calm", seed: "1", check },
  });
  const hunts = [
    caughtAfter(50, seen("tables")),
    caughtAfter(10, seen("recovery")),
    caughtAfter(20, seen("tables")),
    caughtAfter(40, seen("answers")),
  ];
  const { median, ninetieth, checks, survived } = rowOf(hunts, 60);
  assert.equal([median, ninetieth, survived], [20, 50, 0]);
  assert.equal(checks, ["tables", "answers", "recovery"]);
});

test("a bug has survived when the seeds are used up, not when the time is", () => {
  const row = rowOf([inVain(60), inVain(7), caughtAfter(3)], 60);
  assert.equal([row.hunts, row.survived, row.brokenOff], [3, 1, 1]);
  assert.equal([row.median, row.ninetieth], [Infinity, Infinity]);
  assert.is(
    lineOf(bug, row),
    "R01        –      –        –  SURVIVED 1 of 3 hunts, out of time in 1 of 3 hunts, answers",
  );
});

/** The hunts of a bug of which each takes `seconds`. */
function recorded(seconds: number): readonly Entry[] {
  const known: Entry[] = [];
  for (let left = nextHunt(bug, known); left; left = nextHunt(bug, known)) {
    known.push(caughtAfter(seconds, { first: left.first }));
  }
  return known;
}

test("a quick bug is hunted ten times, a slow one less often", () => {
  assert.is(recorded(2).length, 10);
  assert.is(recorded(15).length, 4);
  assert.is(recorded(1000).length, 3);
});

test("a hunt goes on until its seeds are used up", () => {
  const begun = inVain(700);
  assert.equal(nextHunt(bug, [begun]), { first: 1, before: begun });
  assert.is(nextHunt(bug, [inVain(BUDGETS[bug.tier])])?.first, 1_000_001);
});

function inFolder(work: (root: string) => void): void {
  const root = mkdtempSync(join(tmpdir(), "rutile-record-"));
  try {
    mkdirSync(dirname(join(root, HUNTS)), { recursive: true });
    work(root);
  } finally {
    rmSync(root, { recursive: true });
  }
}

test("the record keeps the latest of each hunt", () => {
  inFolder((root) => {
    assert.equal(readHunts(root), []);
    const other = caughtAfter(1, { bug: "S01" });
    const second = caughtAfter(4, { first: 1_000_001 });
    for (const entry of [other, second, inVain(5), caughtAfter(9)]) addHunt(root, entry);
    assert.equal(readHunts(root), [caughtAfter(9), second, other]);
    const newer = caughtAfter(2, { build: "2026-01-02 def" });
    addHunt(root, newer);
    assert.equal(readHunts(root), [newer, second, other]);
  });
});

test("a row has the hunts that are over", () => {
  const entries = [caughtAfter(9), inVain(5, { first: 2 })];
  const line = trackRecordOf(entries, () => 7).split("\n")[2];
  assert.is(line?.split("|").slice(-6).join("|"), " valid responses | 1 | 9 | 9 | 7 |");
});

test("tables take the marked place of a page, and a page without one is refused", () => {
  const page = "a\n\n<!-- made of it -->\n\nold\n\n<!-- end -->\n\nb\n";
  assert.is(withTables(page, "it", "new"), page.replace("old", "new"));
  assert.is(withTables(withTables(page, "it", ""), "it", "new"), page.replace("old", "new"));
  assert.throws(() => withTables(page, "that", "new"), /no place is marked/);
});

// With UPDATE=1 they are written.
test("the pages say what the record, the bugs and the schedules that are kept do", () => {
  const root = fileURLToPath(new URL("../../..", import.meta.url));
  if (process.env["UPDATE"] === "1") writePages(root);
  for (const { path, text } of pagesOf(root)) {
    assert.fixture(readFileSync(join(root, path), "utf8"), text);
  }
});

test.run();
