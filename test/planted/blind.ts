/**
 * `node dist/test/planted/blind.js FILE [CPU-SECONDS] [FIRST-SEED] [SCENARIO...]`: hunts the bugs
 * of a JSON file, by default with the default batch. The scenarios get equal time. All bugs that
 * are not yet caught are on at once, so twelve cost little more than one. A bug counts only if a
 * seed fails with that bug alone and passes without it. Those repeated runs are not charged to the
 * budget.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setImmediate as drain } from "node:timers/promises";
import { fileURLToPath, pathToFileURL } from "node:url";
import { compileQuickly } from "../../simhost/cli/compiler-flags.ts";
import type { PlantedBug } from "./bug.ts";
import { copying, editedCode, originalCode } from "./plant.ts";
import { SWITCH, withSwitches } from "./switches.ts";

/** How the run with these bugs fails, if it does. */
type Run = (ids: readonly string[]) => Promise<string | undefined>;

const root = fileURLToPath(new URL("../../..", import.meta.url));

function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6;
}

/** The fewest of `ids` that bisection finds to fail. The run with all of them fails. */
async function failingOf(ids: readonly string[], run: Run): Promise<readonly string[]> {
  if (ids.length === 1) return (await run([])) === undefined ? ids : [];
  const middle = ids.length >> 1;
  for (const half of [ids.slice(0, middle), ids.slice(middle)])
    if ((await run(half)) !== undefined) return failingOf(half, run);
  return ids;
}

async function hunt(copy: string, ids: readonly string[], budget: number, first: number) {
  const load = (file: string) => import(pathToFileURL(join(copy, "dist", file)).href);
  let planted = new Set<string>();
  Object.assign(globalThis, { [SWITCH]: (id: string) => planted.has(id) });
  const { runSeed } = (await load("sim/run.js")) as typeof import("../../sim/run.ts");
  const all = (await load("scenarios/index.js")) as typeof import("../../scenarios/index.ts");
  const named = all.SCENARIOS.filter(({ name }) => names.includes(name));
  if (named.length < names.length) throw new Error(`unknown scenario among ${names.join(", ")}`);
  const batch = names.length > 0 ? named : all.DEFAULT_BATCH;
  const shares = batch.map((scenario) => ({ scenario, seconds: 0, runs: 0 }));
  const spent = (): number => shares.reduce((sum, { seconds }) => sum + seconds, 0);
  let left = ids;
  while (left.length > 0 && spent() < budget) {
    const share = shares.reduce((a, b) => (b.seconds < a.seconds ? b : a));
    const seed = String(first + share.runs);
    const run: Run = async (those) => {
      planted = new Set(those);
      const { violation } = await runSeed(share.scenario, seed, drain).catch((error: unknown) => ({
        violation: { check: "simulator error", text: String(error) },
      }));
      return violation && `${violation.check}: ${violation.text.slice(0, 200)}`;
    };
    const begun = cpuSeconds();
    const failure = await run(left);
    const seconds = cpuSeconds() - begun;
    if (failure !== undefined) {
      const where = `${spent().toFixed(0)} s, ${share.scenario.name} ${seed}`;
      const failing = await failingOf(left, run);
      const verdict = ["fails without a bug", `caught ${failing.join()}`][failing.length];
      const text = failing.length === 0 ? await run([]) : failure;
      console.log(`${verdict ?? `needs several of ${failing.join()}`} (${where}): ${text}`);
      if (failing.length === 1) {
        left = left.filter((id) => id !== failing[0]);
        continue;
      }
    }
    share.seconds += seconds;
    share.runs += 1;
  }
  console.log(shares.map(({ scenario, runs }) => `${scenario.name} ${runs}`).join(", "));
  console.log(`caught ${ids.length - left.length} of ${ids.length}; missed: ${left.join(" ")}`);
}

const [file = "", budget = "270", first = "1", ...names] = process.argv.slice(2);
const { bugs } = JSON.parse(readFileSync(file, "utf8")) as { bugs: readonly PlantedBug[] };
const edited = await Promise.all(bugs.map(async (b) => [b.id, await editedCode(root, b)] as const));
const { files, ids } = withSwitches(await originalCode(root, bugs), new Map(edited));
const outside = bugs.find(({ id }) => !ids.has(id));
if (outside !== undefined) throw new Error(`${outside.id} edits code outside a function`);
compileQuickly();
await copying(
  root,
  "blind",
  (copy) => {
    for (const [path, code] of files) writeFileSync(join(copy, path), code);
    return hunt(copy, [...ids], Number(budget), Number(first));
  },
  false,
);
