/** Selects scenarios on the command line: the override flags, and loading with usage errors. */
import type { Command } from "commander";
import { refuse, whole } from "../../runtime/cli/numbers.ts";
import { readDuration } from "../../sim/frontends/custom/fields.ts";
import type { Scenario } from "../../sim/runs/scenario.ts";
import { MAX_STORES } from "../scenarios/compile.ts";
import { loadScenario } from "../scenarios/load.ts";

export const addOverrides = (command: Command): Command =>
  command
    .option("--stores <n>", "override the scenario's number of stores", whole(1, MAX_STORES))
    .option("--duration <time>", "override how long clients and faults run, as 10s", duration);

function duration(text: string): string {
  try {
    return `${readDuration("--duration", text) / 1000}s`;
  } catch {
    return refuse("a duration from 1ms to 24h, like 500ms, 10s or 2m");
  }
}

/** Ends the command with status 2 if a scenario cannot be loaded. */
export const loadScenarios = (
  references: readonly string[],
  builtIn: readonly Scenario[],
  command: Command,
): Promise<readonly Scenario[]> =>
  Promise.all(references.map((reference) => loadScenario(reference, builtIn))).catch(
    (error: unknown) => command.error(`error: ${(error as Error).message}`),
  );
