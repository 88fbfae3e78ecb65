/**
 * `node dist/test/tools/planted/yields.js [JOURNAL...]`: writes `scenarios/yields.ts` from the kept
 * schedules and `test/tools/mutation/catches.json`. Journals of `npm run check -- mutation` first
 * replace the latter.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { format, resolveConfig } from "prettier";
import { DEFAULT_BATCH, SCENARIOS } from "../../../scenarios/index.ts";
import type { Result } from "../mutation/survey.ts";
import { BUGS } from "./bugs.ts";
import { FOUND_BUGS } from "./found.ts";
import { keptOf } from "./kept.ts";
import { isSimulated } from "../../../cli/sim/coverage/simulated.ts";

const root = fileURLToPath(new URL("../../../..", import.meta.url));
// The others are false alarms, which edits of the simulator restore.
const ofEngine = [...BUGS, ...FOUND_BUGS].filter(({ edits }) =>
  edits.every(({ file }) => isSimulated(file)),
);
/** Few mutants are caught late, and no scenario was written for them. */
const MUTANT_WEIGHT = 2;
/** A new scenario of the default batch has had no time to catch anything. */
const DEFAULT_BATCH_WEIGHT = 5;

function countsOf(names: readonly string[]): Record<string, number> {
  const counts = [...new Set(names)]
    .map((name) => [name, names.filter((one) => one === name).length] as const)
    .sort((a, b) => b[1] - a[1] || (a[0] < b[0] ? -1 : 1));
  return Object.fromEntries(counts);
}

/** Every campaign runs the first seed of the default batch, so its catches need no time. */
function lateCatchesIn(journal: string): string[] {
  const surveys = readFileSync(journal, "utf8").trim().split("\n");
  return surveys
    .flatMap((line) => (JSON.parse(line) as { mutants: readonly Result[] }).mutants)
    .flatMap((result) => (result.class === "caught" ? result.run! : []))
    .filter((run) => run.seed !== "1" || DEFAULT_BATCH.every(({ name }) => name !== run.scenario))
    .map(({ scenario }) => scenario);
}

async function write(path: string, text: string): Promise<void> {
  const filepath = join(root, path);
  writeFileSync(filepath, await format(text, { ...(await resolveConfig(filepath)), filepath }));
}

const [CATCHES, journals] = ["test/tools/mutation/catches.json", process.argv.slice(2)];
if (journals.length > 0)
  await write(CATCHES, JSON.stringify(countsOf(journals.flatMap(lateCatchesIn)), null, 2));
const mutants = JSON.parse(readFileSync(join(root, CATCHES), "utf8")) as Record<string, number>;
const catchers = [
  ...DEFAULT_BATCH.flatMap(({ name }) => Array<string>(DEFAULT_BATCH_WEIGHT).fill(name)),
  ...ofEngine.flatMap((bug) => keptOf(root, bug)?.scenario ?? []),
  ...Object.entries(mutants).flatMap(([name, count]) =>
    Array<string>(MUTANT_WEIGHT * count).fill(name),
  ),
];
// A campaign leaves out the scenarios that run only by name.
const timed = catchers.filter((name) => SCENARIOS.some((one) => one.name === name));
const table = JSON.stringify(countsOf(timed), null, 2);
const text = `/**
 * By scenario, the bugs and mutants of the engine that it has caught
 * (docs/design/simulator.md#campaigns), and ${DEFAULT_BATCH_WEIGHT} more if it is in the default
 * batch. A campaign divides its time by these. \`test/tools/planted/yields.ts\` counts them.
 */
export const YIELDS: Readonly<Record<string, number>> = ${table};
`;
await write("scenarios/yields.ts", text);
