/**
 * Runs its argument in `cmd.exe`, and copies the output. Under Wine, Node cannot make a stream of a
 * Unix pipe, so the command needs Windows' pipes.
 */
import { spawn } from "node:child_process";
import { writeFileSync } from "node:fs";

// Node would make this stream when a socket closes.
Object.defineProperty(process, "stderr", { value: undefined });
const shell = spawn(process.argv[2]!, { shell: true, stdio: ["ignore", "pipe", "pipe"] });
for (const output of [shell.stdout, shell.stderr])
  output.on("data", (bytes: Buffer) => writeFileSync(1, bytes));
shell.on("close", (status) => process.exit(status ?? 1));
