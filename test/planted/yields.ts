/** `node dist/test/planted/yields.js`: writes `scenarios/yields.ts` from the kept schedules. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { format, resolveConfig } from "prettier";
import { BUGS } from "./bugs.ts";
import { FOUND_BUGS } from "./found.ts";
import { keptOf } from "./kept.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));
// The others are false alarms, which edits of the simulator restore.
const ofEngine = [...BUGS, ...FOUND_BUGS].filter(({ edits }) =>
  edits.every(({ file }) => file.startsWith("engine/")),
);
const catchers = ofEngine.flatMap((bug) => keptOf(root, bug)?.scenario ?? []);
const counts = [...new Set(catchers)]
  .map((name) => [name, catchers.filter((one) => one === name).length] as const)
  .sort((a, b) => b[1] - a[1] || (a[0] < b[0] ? -1 : 1));
const table = JSON.stringify(Object.fromEntries(counts), null, 2);
const text = `/**
 * By scenario, how many bugs of the engine it has caught, of the ${catchers.length} with a schedule
 * in \`regressions/\`. A campaign divides its time by these. \`test/planted/yields.ts\` counts
 * them.
 */
export const YIELDS: Readonly<Record<string, number>> = ${table};
`;
const filepath = join(root, "scenarios/yields.ts");
writeFileSync(filepath, await format(text, { ...(await resolveConfig(filepath)), filepath }));
