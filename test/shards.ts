/** Runs the test files in several processes, and adds up their counts. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { testFlags } from "./flags.ts";

const CLOSING_LINE = /^(\d+) passed, (\d+) failed, (\d+) skipped\n$(?![^])/m;

export interface Totals {
  passed: number;
  failed: number;
  skipped: number;
}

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
 * Runs `node ...args --claims=DIRECTORY` in `jobs` processes, and prints the output of each when it
 * ends.
 */
export async function runShards(
  args: readonly string[],
  jobs: number,
  print: (output: string) => void,
): Promise<Totals> {
  const totals = { passed: 0, failed: 0, skipped: 0 };
  const claims = mkdtempSync(join(tmpdir(), "rutile-shards-"));
  const work = async (): Promise<void> => {
    const child = spawn(process.execPath, [...testFlags(), ...args, `--claims=${claims}`], {
      stdio: ["ignore", "pipe", "inherit"],
    });
    const stop = (): boolean => child.kill();
    process.on("exit", stop);
    const [output] = await Promise.all([text(child.stdout), once(child, "exit")]);
    process.off("exit", stop);
    const [line, passed = 0, failed = 0, skipped = 0] = CLOSING_LINE.exec(output) ?? [];
    print(output.replace(CLOSING_LINE, ""));
    totals.passed += Number(passed);
    totals.failed += Number(failed);
    totals.skipped += Number(skipped);
    if (Number(failed) === 0 && (line === undefined || child.exitCode !== 0)) {
      print(`a shard ended abnormally (${child.signalCode ?? child.exitCode})`);
      totals.failed += 1;
    }
  };
  await Promise.all(Array.from({ length: jobs }, work));
  rmSync(claims, { recursive: true });
  return totals;
}
