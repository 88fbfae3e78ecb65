/** `rutile chaos --tidb` as a shell sees it, with the driver mysql2. */
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { CURRENT_CLI } from "../../bench/released.ts";
import { suite } from "../harness.ts";
import { ROOT } from "../rig/docs/pages.ts";
import { tidbBinary } from "../rig/tidb/fixture.ts";

const test = suite("tidb/chaos");

const DEPOSITS = [process.execPath, join(ROOT, "examples/deposits.mjs")];

/** A program that sends these statements, and repeats each until it succeeds. */
const sending = (...statements: readonly string[]): readonly string[] => [
  process.execPath,
  "-e",
  `const load = require("node:module").createRequire(${JSON.stringify(join(ROOT, "package.json"))});
   load("mysql2/promise").createConnection(process.env.DATABASE_URL).then(async (db) => {
     for (const sql of ${JSON.stringify(statements)})
       while (!(await db.query(sql).catch((error) => console.log(error.errno, error.message))));
     await db.end();
   });`,
];

function chaos(...args: readonly string[]): { status: number | null; said: string } {
  const flags = ["--tidb", tidbBinary(), "--env", "DATABASE_URL=mysql://root@{tidb}/test"];
  const cwd = mkdtempSync(join(tmpdir(), "rutile-test-chaos-"));
  const env = { ...process.env, TMPDIR: join(cwd, "tmp") };
  mkdirSync(env.TMPDIR);
  const options = { cwd, env, encoding: "utf8" } as const;
  const run = spawnSync(process.execPath, [CURRENT_CLI, "chaos", ...flags, ...args], options);
  const left = readdirSync(env.TMPDIR).filter((name) => name !== "node-compile-cache");
  rmSync(cwd, { recursive: true, force: true });
  assert.equal(left, [], "neither TiDB nor a node leaves a file");
  return { status: run.status, said: run.stdout + run.stderr };
}

test("a retry after an unknown commit fails, is reported with its row, and replays", () => {
  const { status, said } = chaos("--seed=3", "--repeats=1", "--", ...DEPOSITS);
  assert.is(status, 1, said);
  assert.match(
    said,
    /lost-answer at T\d+'s prewrite of test\.accounts\(owner='ann'\).*took effect/,
  );
  assert.match(said, /--replay chaos-3\.json .*--tidb /);
  assert.match(said, "A run without faults passed.\nThe schedule failed in 1 of 1 replay.");
});

test("the corrected program passes under rollbacks and unknown commits", () => {
  const { status, said } = chaos("--seeds=2..3", "--", ...DEPOSITS, "fixed");
  assert.is(status, 0, said);
  assert.match(said, /commits: \d+ of \d+ met a fault, and the program saw [1-9]/);
});

test("queries on a partitioned table in another database meet faults", () => {
  const program = sending(
    "create database shop",
    "create table shop.events (id varchar(9) collate utf8mb4_unicode_ci, n int, primary key (id, n)) partition by hash (n) partitions 2",
    ...Array.from({ length: 30 }, () => "select count(*) from shop.events where id > 'Ab-1'"),
  );
  const { status, said } = chaos("--faults=store-error", "--seed=1", "--verbose", "--", ...program);
  assert.is(status, 0, said);
  assert.match(said, /store-error at T\d+'s scan from shop\.events\[p[01]\]\(id='ab-1'\)/);
  assert.match(said, "1105 other error: IO error");
});

test("a program that only changes schemas and reads system tables has no verdict", () => {
  const program = sending("create table t (id int)", "select * from mysql.user", "select 1");
  const { status, said } = chaos("--", ...program);
  assert.is(status, 2, said);
  assert.match(said, /^seed 1: NOT TESTED .*\nerror: no statement of the program/);
});

test.run();
