/** Explores spaces in another process, whose engine has a planted or a former bug. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { BUGS } from "../planted/bugs.ts";
import { FOUND_BUGS } from "../planted/found.ts";
import { editedCode } from "../planted/plant.ts";

const ROOT = fileURLToPath(new URL("../../../..", import.meta.url));

export async function exploreWithBug(
  id: string,
  spaces: readonly string[],
): Promise<{ readonly output: string; readonly status: number }> {
  const bug = [...BUGS, ...FOUND_BUGS].find((one) => one.id === id);
  if (bug === undefined) throw new Error(`there is no bug ${id} in test/tools/planted/`);
  const edits = JSON.stringify([...(await editedCode(ROOT, bug))]);
  const hook = join(ROOT, "dist/test/tools/planted/edits-hook.js");
  const child = spawn(
    process.execPath,
    [
      ...process.execArgv.filter((flag) => flag.startsWith("--max-old")),
      "--import",
      hook,
      "dist/test/tools/explore/main.js",
      ...spaces,
    ],
    {
      cwd: ROOT,
      stdio: ["pipe", "pipe", "inherit"],
    },
  );
  child.stdin.end(edits);
  const [output] = await Promise.all([text(child.stdout), once(child, "exit")]);
  return { output, status: child.exitCode ?? 1 };
}
