/** Runs the same generated programs on several builds, and compares them. See RELEASING.md. */
import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { Command } from "commander";
import {
  builtCli,
  cliIn,
  CURRENT_CLI,
  type Release,
  releasedCli,
  RELEASES,
  resolveCommit,
} from "../../../bench/released.ts";
import { whole } from "../../../cli/common/numbers.ts";
import { TEST_FLAGS } from "../runner/flags.ts";
import { correctionOf } from "./corrections.ts";
import { type Difference, differences, type Transcript } from "./transcript.ts";

interface Flags {
  readonly old: readonly string[];
  readonly new?: string;
  readonly seed: string;
  readonly size: number;
  readonly only?: readonly string[];
}

const RECORD = fileURLToPath(new URL("record.js", import.meta.url));
/** The time limit for one build at size 1. */
const TIME_LIMIT_MS = 600_000;
const SHOWN_CALLS = 3;

const command: Command = new Command("test:releases")
  .description("A build is a release, a commit, or the path of a built checkout.")
  .option("--old <builds...>", "the builds to compare with", Object.keys(RELEASES).slice(-1))
  .option("--new <build>", "the build under test (default: this checkout)")
  .option("--seed <text>", "chooses the programs", "1")
  .option("--size <n>", "multiplies the number of cases", whole(1, 1000), 1)
  .option("--only <programs...>", "schemas, typed, calls, backups or ctl");
const flags = command.parse().opts<Flags>();

function cliOf(name: string): string {
  const missing = (): never =>
    command.error(`${name} is no built checkout, and not in the git history`);
  if (name in RELEASES) return releasedCli(name as Release) ?? missing();
  return existsSync(resolve(name, "package.json"))
    ? cliIn(name)
    : (builtCli(resolveCommit(name) ?? missing()) ?? missing());
}

const readJson = (path: string): unknown => JSON.parse(readFileSync(path, "utf8"));

function record(cli: string, parent: string): Record<string, Transcript> {
  const directory = mkdtempSync(join(parent, "build-"));
  const args = [RECORD, cli, directory, flags.seed, String(flags.size), ...(flags.only ?? [])];
  const { status } = spawnSync(process.execPath, [...TEST_FLAGS, "--no-warnings", ...args], {
    stdio: ["ignore", "inherit", "inherit"],
    timeout: TIME_LIMIT_MS * flags.size,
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

const olderBuilds = flags.old.map((name) => ({ name, cli: cliOf(name) }));
const newerCli = flags.new === undefined ? CURRENT_CLI : cliOf(flags.new);
const work = mkdtempSync(join(tmpdir(), "rutile-releases-"));
const newest = record(newerCli, work);
const verdicts = olderBuilds.flatMap(({ name, cli }) => {
  const { version } = readJson(join(cli, "../../../package.json")) as { version: string };
  return Object.entries(record(cli, work)).map(([program, transcript]) =>
    compare(`${program} against ${name}`, version, transcript, newest[program] ?? {}),
  );
});
const failed = verdicts.filter((agrees) => !agrees).length;
if (failed === 0) rmSync(work, { recursive: true });
else console.log(`the transcripts and logs of --seed ${flags.seed} are in ${work}`);
console.log(`${verdicts.length - failed} passed, ${failed} failed`);
process.exitCode = failed === 0 ? 0 : 1;
