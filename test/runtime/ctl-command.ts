/** Runs `rutile ctl` in this process, which costs far less CPU time than starting one. */
import { Command } from "commander";
import * as assert from "uvu/assert";
import { addCtl } from "../../admin/cli/ctl.ts";

export interface Ctl {
  /** The exit status, a space and both outputs. Calls must not overlap. */
  (line: string): Promise<string>;
  /** Asserts that this text matches. */
  readonly says: (line: string, expected: RegExp) => Promise<void>;
}

async function run(args: readonly string[]): Promise<string> {
  const program = new Command("rutile").exitOverride();
  addCtl(program);
  const streams = [process.stdout, process.stderr];
  const [exitCode, listeners] = [process.exitCode, process.stderr.listeners("error")];
  let output = "";
  for (const stream of streams) stream.write = (text) => ((output += String(text)), true);
  process.exitCode = 0;
  try {
    await program.parseAsync(["ctl", ...args], { from: "user" });
    return `${process.exitCode} ${output}`;
  } finally {
    for (const stream of streams) Reflect.deleteProperty(stream, "write");
    for (const added of process.stderr.listeners("error").slice(listeners.length))
      process.stderr.off("error", added as () => void);
    process.exitCode = exitCode;
  }
}

export function ctlWith(...flags: readonly string[]): Ctl {
  const ctl = (line: string): Promise<string> => run([...line.split(" "), ...flags]);
  const says: Ctl["says"] = async (line, expected) => {
    const text = await ctl(line);
    assert.match(text, expected, `${line}: ${text}`);
  };
  return Object.assign(ctl, { says });
}
