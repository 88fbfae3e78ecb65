/** Saves the schedule and the output of a failed run, and tells the user where they are. */
import { writeFileSync } from "node:fs";
import { devNull } from "node:os";
import { printable, printableLines } from "../../runtime/printable.ts";
import { problemOf } from "../../runtime/problem.ts";
import { shellWord } from "../../runtime/system.ts";
import type { Result } from "../run.ts";
import { saveSchedule, type Schedule } from "../schedule.ts";
import type { Options } from "./options.ts";
import type { Runner } from "./runner.ts";

/**
 * The path of a file beside a schedule: `chaos-3.json` and `.replay.log` give `chaos-3.replay.log`.
 * The suffix is never just `.log`, because users send the report to such a file. With `--out
 * /dev/null`, the user has asked for no files.
 */
export const beside = (schedulePath: string, suffix: string): string =>
  schedulePath === devNull ? devNull : schedulePath.replace(/\.json$/, "") + suffix;

/** Where the schedule of a seed is saved. With `--keep-going`, several seeds may fail. */
export function schedulePathOf({ out, keepGoing }: Options, seed: number): string {
  if (out === undefined) return `chaos-${seed}.json`;
  return keepGoing ? beside(out, `-${seed}.json`) : out;
}

/** Saves all that the steps of a run have printed. A run without output leaves no file. */
export function keepOutput({ terminal }: Runner, path: string, { outputs }: Result): void {
  const printed = [...outputs].filter(([, output]) => output.length > 0);
  if (printed.length === 0 || path === devNull) return;
  const parts = printed.flatMap(([step, output]) =>
    outputs.size === 1 ? [output] : [Buffer.from(`\n--- the ${step} ---\n`), output],
  );
  try {
    writeFileSync(path, Buffer.concat(parts));
    terminal.say(`The whole output is in ${printable(path)}.`);
  } catch (error) {
    terminal.say(`The output cannot be saved in ${printable(path)}: ${problemOf(error)}`);
  }
}

/** Returns whether the schedule could be saved. */
export function keepSchedule({ terminal }: Runner, path: string, schedule: Schedule): boolean {
  try {
    saveSchedule(path, schedule);
    return true;
  } catch (error) {
    terminal.say(`The faults cannot be saved in ${printable(path)}: ${problemOf(error)}`);
    return false;
  }
}

/** The command that replays a saved schedule with the same program and cluster. */
export function replayAdvice(options: Options, path: string): string {
  const { timeoutMs, pdPort, config, keyspace, env = [], setup, check, program } = options;
  const flags: readonly (readonly [flag: string, value: string | undefined])[] = [
    ["--replay", path],
    ["--timeout", String(timeoutMs / 1000)],
    ["--pd-port", pdPort?.toString()],
    ["--tidb", options.tidb],
    ["--tidb-port", options.tidbPort?.toString()],
    ["--config", config],
    ["--keyspace", keyspace?.join(",")],
    ...env.map((assignment) => ["--env", assignment] as const),
    ["--setup", setup],
    ["--check", check],
  ];
  const given = flags.flatMap(([flag, value]) => (value === undefined ? [] : [flag, value]));
  const command = [...given, "--", ...program].map((word) => shellWord(word)).join(" ");
  return [
    "The faults are saved. This applies them again, and with --shrink it looks for fewer:",
    `  rutile chaos ${printableLines(command)}`,
  ].join("\n");
}
