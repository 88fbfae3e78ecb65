/** Runs the test files in several processes, and adds up their counts. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import type { Shard } from "../../../sim/frontends/campaign/plan.ts";
import { TEST_FLAGS } from "./flags.ts";
import type { Progress } from "./progress.ts";

const CLOSING_LINE = /^(\d+) passed, (\d+) failed, (\d+) skipped\n$(?![^])/m;
/** A shard prints one of these lines after each file. */
export const FILE_PASSED = "# the file passed";
export const FILE_FAILED = "# the file failed";

export interface Totals {
  passed: number;
  failed: number;
  skipped: number;
}

/** The items of a flag `--shard i/n`, or all without the flag. */
export const shardOf = <T>(items: readonly T[], shard: Shard | undefined): readonly T[] =>
  shard === undefined ? items : items.filter((_, i) => i % shard.count === shard.index);

/** Whether this process is the first of the shards that share `claims` to ask for the file. */
export function claim(claims: string, name: string): boolean {
  try {
    mkdirSync(join(claims, encodeURIComponent(name)));
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EEXIST") return false;
    throw error;
  }
}

/**
 * Prints the output of each file that fails, and only the skips of the others. Resolves to the
 * output after the last file that ended.
 */
async function reportFiles(input: Readable, { print, fileEnded }: Progress): Promise<string> {
  let lines: string[] = [];
  for await (const line of createInterface({ input })) {
    if (line === FILE_PASSED || line === FILE_FAILED) {
      const shown = lines.filter((one) => line === FILE_FAILED || one.startsWith("skipped "));
      if (shown.length > 0) print(shown.join("\n"));
      fileEnded();
      lines = [];
    } else lines.push(line);
  }
  return `${lines.join("\n")}\n`;
}

/** Runs `node ...args --claims=DIRECTORY` in `jobs` processes. */
export async function runShards(
  args: readonly string[],
  jobs: number,
  progress: Progress,
): Promise<Totals> {
  const totals = { passed: 0, failed: 0, skipped: 0 };
  const claims = mkdtempSync(join(tmpdir(), "rutile-shards-"));
  const work = async (): Promise<void> => {
    const child = spawn(process.execPath, [...TEST_FLAGS, ...args, `--claims=${claims}`], {
      stdio: ["ignore", "pipe", "inherit"],
    });
    const stop = (): boolean => child.kill();
    process.on("exit", stop);
    const [output] = await Promise.all([reportFiles(child.stdout, progress), once(child, "exit")]);
    process.off("exit", stop);
    const [line, passed = 0, failed = 0, skipped = 0] = CLOSING_LINE.exec(output) ?? [];
    const rest = output.replace(CLOSING_LINE, "").trim();
    if (rest !== "") progress.print(rest);
    totals.passed += Number(passed);
    totals.failed += Number(failed);
    totals.skipped += Number(skipped);
    if (Number(failed) === 0 && (line === undefined || child.exitCode !== 0)) {
      progress.print(`a shard ended abnormally (${child.signalCode ?? child.exitCode})`);
      totals.failed += 1;
    }
  };
  await Promise.all(Array.from({ length: jobs }, work));
  rmSync(claims, { recursive: true });
  return totals;
}
