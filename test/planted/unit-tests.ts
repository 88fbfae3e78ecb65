/** Bugs that no schedule shows, and the unit test that fails with each. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import type { PlantedBug } from "./bug.ts";
import { editedCode } from "./plant.ts";

/** By the bug's id: the test's file below `test/`, and a part of its title. */
export const UNIT_TESTS: ReadonlyMap<string, readonly [file: string, title: string]> = new Map([]);

/** The titles of the tests in `files` that fail with the bug. */
export async function failingTests(
  root: string,
  bug: PlantedBug,
  files: readonly string[],
): Promise<readonly string[]> {
  const hook = join(root, "dist/test/planted/edits-hook.js");
  const child = spawn(process.execPath, ["--import", hook, "dist/test/main.js", ...files], {
    cwd: root,
    env: { ...process.env, NO_COLOR: "1" },
    stdio: ["pipe", "pipe", "ignore"],
  });
  child.stdin.end(JSON.stringify([...(await editedCode(root, bug))]));
  const [output] = await Promise.all([text(child.stdout), once(child, "exit")]);
  return Array.from(output.matchAll(/^ *FAIL .*?"(.*)"$/gm), ([, title]) => title!);
}

/** Why the bug's unit test does not show it; undefined if it does. */
export async function runUnitTest(root: string, bug: PlantedBug): Promise<string | undefined> {
  const [file, title] = UNIT_TESTS.get(bug.id)!;
  const failing = await failingTests(root, bug, [`${file}.test`]);
  return failing.some((one) => one.includes(title)) ? undefined : `"${title}" passes in ${file}`;
}
