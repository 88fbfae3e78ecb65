/** Runs the same generated programs on several builds, and compares them. See RELEASING.md. */
import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import {
  builtCli,
  cliIn,
  CURRENT_CLI,
  type Release,
  releasedCli,
  RELEASES,
  resolveCommit,
} from "../../bench/released.ts";
import { suite, tally } from "../harness.ts";
import { numberFrom } from "../rig/runner/variables.ts";
import { TEST_FLAGS } from "../rig/runner/flags.ts";
import { correctionOf } from "../rig/last-release/corrections.ts";
import { type Difference, differences, type Transcript } from "../rig/last-release/transcript.ts";

const test = suite("the last release");

const RECORD = fileURLToPath(new URL("../rig/last-release/record.js", import.meta.url));
/** The time limit for one build at size 1. */
const TIME_LIMIT_MS = 600_000;
const SHOWN_CALLS = 3;

/** A build is a release, a commit, or the path of a built checkout. */
const OLDER = process.env["COMPARE_OLD"] ?? Object.keys(RELEASES).at(-1)!;
const NEWER = process.env["COMPARE_NEW"];
const SEED = process.env["COMPARE_SEED"] ?? "1";
const SIZE = numberFrom("COMPARE_SIZE", 1);
const PROGRAMS = process.env["COMPARE_ONLY"]?.split(",") ?? [];

function cliOf(name: string): string {
  const missing = (): never => {
    throw new Error(`${name} is no built checkout, and not in the git history`);
  };
  if (name in RELEASES) return releasedCli(name as Release) ?? missing();
  return existsSync(resolve(name, "package.json"))
    ? cliIn(name)
    : (builtCli(resolveCommit(name) ?? missing()) ?? missing());
}

const readJson = (path: string): unknown => JSON.parse(readFileSync(path, "utf8"));

function record(cli: string, parent: string): Record<string, Transcript> {
  const directory = mkdtempSync(join(parent, "build-"));
  const args = [RECORD, cli, directory, SEED, String(SIZE), ...PROGRAMS];
  const { status } = spawnSync(process.execPath, [...TEST_FLAGS, "--no-warnings", ...args], {
    stdio: ["ignore", "inherit", "inherit"],
    timeout: TIME_LIMIT_MS * SIZE,
  });
  if (status !== 0) throw new Error(`the programs have failed on ${cli}: see ${directory}`);
  return readJson(join(directory, "transcripts.json")) as Record<string, Transcript>;
}

function show(title: string, { name, earlier, older, newer }: Difference): void {
  console.log(`FAIL ${title}, case ${name}`);
  for (const { call } of earlier.slice(-SHOWN_CALLS)) console.log(`  after ${call}`);
  console.log(`  ${older.call}\n    old: ${JSON.stringify(older.result)}`);
  if (newer.call !== older.call) console.log(`  ${newer.call}`);
  console.log(`    new: ${JSON.stringify(newer.result)}`);
}

/** Returns whether each difference is a correction. */
function compare(title: string, version: string, before: Transcript, after: Transcript): boolean {
  const corrected = new Map<string, number>();
  let wrong = 0;
  for (const difference of differences(before, after)) {
    const { text } = correctionOf(version, difference) ?? {};
    if (text === undefined) {
      wrong += 1;
      show(title, difference);
    } else corrected.set(text, (corrected.get(text) ?? 0) + 1);
  }
  const cases = Object.values(after);
  console.log(
    `${title}: ${wrong} of ${cases.length} cases differ (${cases.flat().length} results)`,
  );
  for (const [text, count] of corrected) console.log(`  corrected in ${count}: ${text}`);
  return wrong === 0;
}

test.withChecks(`generated programs give the results of ${OLDER}`, async () => {
  const [older, newer] = [cliOf(OLDER), NEWER === undefined ? CURRENT_CLI : cliOf(NEWER)];
  const { version } = readJson(join(older, "../../../package.json")) as { version: string };
  const work = mkdtempSync(join(tmpdir(), "rutile-releases-"));
  const after = record(newer, work);
  let agrees = true;
  for (const [program, before] of Object.entries(record(older, work))) {
    const title = `${program} against ${OLDER}`;
    if (compare(title, version, before, after[program] ?? {})) tally.passed(title);
    else {
      agrees = false;
      tally.failed(title, `the transcripts and logs of COMPARE_SEED=${SEED} are in ${work}`);
    }
  }
  if (agrees) rmSync(work, { recursive: true });
});

test.run();
