/** Selects scenarios on the command line: the override flags, and loading with usage errors. */
import type { Command } from "commander";
import { refuse, whole } from "../common/numbers.ts";
import type { Host } from "../../sim/frontends/commands.ts";
import { readDuration } from "../../sim/frontends/custom/fields.ts";
import type { Scenario } from "../../sim/runs/scenario.ts";
import { exceededRange, MAX_STORES, supportedOptions } from "../../sim/runs/supported-options.ts";
import { loadScenario } from "./scenarios/load.ts";
import { formatReference, type Overrides, parseReference } from "./scenarios/reference.ts";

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

export const sourceOf = ({ name }: Scenario): string => parseReference(name).source;

/**
 * Loads those of `sources` that support the overrides, and names the others. If a single one does
 * not, the command ends with status 2.
 */
export async function selectScenarios(
  sources: readonly string[],
  overrides: Overrides,
  { scenarios, host }: { readonly scenarios: readonly Scenario[]; readonly host: Host },
  command: Command,
): Promise<readonly Scenario[]> {
  const { stores } = overrides;
  const references = sources.map((source) => formatReference(source, overrides));
  const selected: Scenario[] = [];
  for (const scenario of await loadScenarios(references, scenarios, command)) {
    const [source, range] = [sourceOf(scenario), exceededRange(scenario, stores)];
    if (range === undefined) selected.push(scenario);
    else if (sources.length > 1)
      host.writeError(`sim: leaves out ${source}, which needs ${range} stores\n`);
    else
      command.error(
        `error: ${source}: --stores for this scenario must be from ${range}, not ${stores}`,
      );
  }
  for (const one of selected)
    for (const warning of one.deployment?.warnings ?? [])
      host.writeError(`sim: warning: ${warning}\n`);
  for (const flag of ["stores", "duration"] as const) {
    const names = selected.filter((one) => supportedOptions(one)[flag] === false).map(sourceOf);
    if (overrides[flag] !== undefined && names.length > 0)
      host.writeError(`sim: warning: --${flag} has no effect on ${names.join(", ")}\n`);
  }
  return selected;
}
