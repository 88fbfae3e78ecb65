/**
 * Mutants that cannot give a wrong answer, lose data or stall, with the reason. No sample has them.
 * The key is the name that `npm run check -- mutation --list` prints.
 */
import { readFileSync } from "node:fs";

export const HARMLESS: Readonly<Record<string, string>> = JSON.parse(
  readFileSync(new URL("../../../../test/tools/mutation/harmless.json", import.meta.url), "utf8"),
) as Record<string, string>;
