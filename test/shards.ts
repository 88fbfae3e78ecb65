/** Runs the test files in several processes, and adds up their counts. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { testFlags } from "./flags.ts";

const CLOSING_LINE = /^(\d+) passed, (\d+) failed, (\d+) skipped\n$(?![^])/m;

export interface Totals {
  passed: number;
  failed: number;
  skipped: number;
}

/** Runs `node ...args --shard=I/N` for each I, and prints each shard's output when it ends. */
export async function runShards(
  args: readonly string[],
  count: number,
  jobs: number,
  print: (output: string) => void,
): Promise<Totals> {
  const totals = { passed: 0, failed: 0, skipped: 0 };
  let next = 0;
  const work = async (): Promise<void> => {
    while (next < count) {
      const shard = `--shard=${next++}/${count}`;
      const child = spawn(process.execPath, [...testFlags(), ...args, shard], {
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
        print(`${shard} ended abnormally (${child.signalCode ?? child.exitCode})`);
        totals.failed += 1;
      }
    }
  };
  await Promise.all(Array.from({ length: jobs }, work));
  return totals;
}
