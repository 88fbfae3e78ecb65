/** The exit status when a command's output fails, and the files that it leaves as root. */
import { spawnSync } from "node:child_process";
import { chownSync, lstatSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { afterRun, suite } from "../harness.ts";
import { CLI } from "../rig/cluster/backup-command.ts";

const test = suite("exit statuses and owners");

const cwd = mkdtempSync(join(tmpdir(), "rutile-status-"));
afterRun(() => rmSync(cwd, { recursive: true }));
const NOBODY = 65_534;

/** The status of the first command of a pipeline, and standard error. */
function shell(line: string): string {
  const script = `rutile() { "$0" "$CLI" "$@"; }; ${line}; exit \${PIPESTATUS[0]}`;
  const options = { cwd, encoding: "utf8", env: { ...process.env, CLI } } as const;
  const { status, stderr } = spawnSync("bash", ["-c", script, process.execPath], options);
  return `${status} ${stderr}`;
}

test("an import leaves all files to the owner of the directory, also as root", () => {
  if (process.geteuid?.() === 0) chownSync(cwd, NOBODY, NOBODY);
  writeFileSync(join(cwd, "in"), JSON.stringify({ key: "k", value: "v".repeat(200_000) }));
  assert.is(shell("rutile ctl import in --data-dir data"), "0 ");
  const names = readdirSync(join(cwd, "data"), { recursive: true, encoding: "utf8" });
  const owners = ["", ...names].map((name) => lstatSync(join(cwd, "data", name)).uid);
  assert.equal([...new Set(owners)], [lstatSync(cwd).uid]);
});

test("a command whose output is cut short fails", () => {
  const failure = "2 error: cannot write standard output:";
  const reader = "| head -c 1";
  assert.is(
    shell(`rutile ctl export - --data-dir data ${reader}`),
    `${failure} its reader has ended\n`,
  );
  // The limit makes the only write a short one, as a disk does that fills up.
  assert.is(shell("ulimit -f 1; rutile ctl --help > out"), `${failure} file too large\n`);
  assert.is(shell("rutile ctl --help | true"), "141 ");
});

test.run();
