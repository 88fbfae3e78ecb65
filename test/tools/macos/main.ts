/**
 * `npm run check -- macos [PATH...]`: runs the tests on Linux, with some of macOS's differences.
 * The path has no programs but Node, `sh` and `mkfifo`. Temporary files have a long path through a
 * symbolic link. `macos-preload.cjs` changes Node's modules in every process.
 */
import { execFileSync, spawn } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { MACOS_SKIPS } from "../../rig/systems/needs.ts";
import { runsOf, Verdict } from "../../rig/systems/verdict.ts";

const PRELOAD = fileURLToPath(
  new URL("../../../../test/rig/systems/macos-preload.cjs", import.meta.url),
);
const RUNNER = fileURLToPath(new URL("../../main.js", import.meta.url));
const TEMPORARY = "var/folders/zz/0123456789abcdefghijklmnopqrst/T";

const pathOf = (program: string): string =>
  String(execFileSync("sh", ["-c", `command -v ${program}`])).trim();

const root = mkdtempSync(join(tmpdir(), "rutile-macos-"));
process.on("exit", () => rmSync(root, { recursive: true, force: true }));
for (const folder of ["bin", `private/${TEMPORARY}`])
  mkdirSync(join(root, folder), { recursive: true });
symlinkSync("private/var", join(root, "var"));
symlinkSync(process.execPath, join(root, "bin/node"));
for (const program of ["sh", "mkfifo"]) symlinkSync(pathOf(program), join(root, "bin", program));
const env = {
  ...process.env,
  PATH: join(root, "bin"),
  TMPDIR: join(root, TEMPORARY),
  NODE_OPTIONS: `--require ${JSON.stringify(PRELOAD)}`,
  CPU_TIMES_LOG: undefined,
};

const verdict = new Verdict(MACOS_SKIPS);
for (const paths of runsOf(process.argv.slice(2)))
  await verdict.follow(
    spawn(process.execPath, [RUNNER, ...paths], { env, stdio: ["ignore", "pipe", "inherit"] }),
  );
process.exitCode = verdict.conclude();
