/** Runs `rutile ctl` in this process, which costs far less CPU time than starting one. */
import { Readable } from "node:stream";
import { Command } from "commander";
import * as assert from "uvu/assert";
import { addCtl } from "../../../cli/ctl/commands/all.ts";

export interface Ctl {
  /** The exit status, a space and both outputs. Calls must not overlap. */
  (line: string): Promise<string>;
  /** Asserts that this text matches. With `typed`, it runs on a terminal that has this input. */
  readonly says: (line: string, expected: RegExp, typed?: string) => Promise<void>;
}

export interface Ended {
  readonly status: number;
  readonly stdout: string;
  /** This includes standard error. */
  readonly output: string;
}

export async function runInProcess(
  program: Command,
  args: readonly string[],
  typed?: string,
): Promise<Ended> {
  // The test runner may have redirected a stream, so its `write` is restored and not deleted.
  const writes = [process.stdout, process.stderr].map(
    (one) => [one, Reflect.get(one, "write")] as const,
  );
  const [exitCode, listeners] = [process.exitCode, process.stderr.listeners("error")];
  const [stdin, { isTTY }] = [Object.getOwnPropertyDescriptor(process, "stdin")!, process.stderr];
  let [stdout, output] = ["", ""];
  process.stderr.write = (text) => ((output += String(text)), true);
  process.stdout.write = (text) => ((stdout += String(text)), process.stderr.write(text));
  process.stderr.isTTY = typed !== undefined;
  if (typed !== undefined) {
    const value = Object.assign(Readable.from([typed]), { isTTY: true });
    Object.defineProperty(process, "stdin", { value });
  }
  process.exitCode = 0;
  try {
    await program.parseAsync(args, { from: "user" });
    return { status: process.exitCode, stdout, output };
  } finally {
    for (const [stream, write] of writes) stream.write = write;
    for (const added of process.stderr.listeners("error").slice(listeners.length))
      process.stderr.off("error", added as () => void);
    Object.defineProperty(process, "stdin", stdin);
    process.stderr.isTTY = isTTY;
    process.exitCode = exitCode;
  }
}

export function ctlWith(...flags: readonly string[]): Ctl {
  const ctl = async (line: string, typed?: string): Promise<string> => {
    const program = new Command("rutile").exitOverride();
    addCtl(program);
    const args = ["ctl", ...line.split(" "), ...flags];
    const { status, output } = await runInProcess(program, args, typed);
    return `${status} ${output}`;
  };
  const says: Ctl["says"] = async (line, expected, typed) => {
    const text = await ctl(line, typed);
    assert.match(text, expected, `${line}: ${text}`);
  };
  return Object.assign(ctl, { says });
}
