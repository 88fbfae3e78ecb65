/** Rewrites the commands that the simulator prints so that they work where it was started. */
import { relative } from "node:path";
import { fileURLToPath } from "node:url";

const IN_CLONE = "npm run sim --";
const PACKAGE = fileURLToPath(new URL("../../..", import.meta.url));

function invocation(): string {
  // `npm run planted` sets RUTILE_COMMAND, so that printed commands plant the same bug again.
  const { RUTILE_COMMAND: given, npm_command: npmCommand } = process.env;
  if (given !== undefined && given !== "") return given;
  if (relative(PACKAGE, process.cwd()) === "") return IN_CLONE;
  return npmCommand === undefined ? "rutile sim" : "npx rutile sim";
}

export const withInvocation = (text: string): string => text.replaceAll(IN_CLONE, invocation);
