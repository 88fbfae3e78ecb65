/** Loads a scenario definition as `rutile sim` loads a file. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate as drain } from "node:timers/promises";
import { loadScenario } from "../../../cli/sim/scenarios/load.ts";
import { type RunResult, runSeed } from "../../../sim/run.ts";
import type { Downtime } from "../../../sim/runs/deployment/downtime.ts";
import type { Scenario } from "../../../sim/runs/scenario.ts";

/** `files` lie beside the scenario. A definition that is text is a module. */
export async function loadDefinition(
  definition: object | string,
  files: Readonly<Record<string, string>> = {},
): Promise<Scenario> {
  const directory = mkdtempSync(join(tmpdir(), "rutile-deployment-"));
  const [name, text] =
    typeof definition === "string"
      ? ["scenario.mjs", definition]
      : ["scenario.json", JSON.stringify(definition)];
  try {
    for (const [file, content] of Object.entries({ ...files, [name]: text }))
      writeFileSync(join(directory, file), content);
    return await loadScenario(join(directory, name), []);
  } finally {
    rmSync(directory, { recursive: true });
  }
}

/** Runs a seed, which must pass. */
export async function measure(scenario: Scenario, seed: number = 1): Promise<RunResult & Downtime> {
  const result = await runSeed(scenario, String(seed), drain);
  const { violation, downtime } = result;
  if (violation !== undefined) throw new Error(`${violation.check}: ${violation.text}`);
  if (downtime === undefined) throw new Error("the scenario is no deployment");
  return { ...result, ...downtime };
}
