/** Resolves a scenario reference: loads the file or finds the built-in, then applies overrides. */
import { createHash } from "node:crypto";
import { dirname } from "node:path";
import { importUserModule } from "../../common/user-module.ts";
import type { Host } from "../../../sim/frontends/commands.ts";
import { checkDuration } from "../../../sim/frontends/custom/duration.ts";
import { readDuration } from "../../../sim/frontends/custom/fields.ts";
import type { Scenario } from "../../../sim/runs/scenario.ts";
import { supportedOptions } from "../../../sim/runs/supported-options.ts";
import { isScenarioFile, type Overrides, parseReference } from "./reference.ts";
import { parseJson } from "../../../runtime/text-file.ts";
import { readBounded } from "./files.ts";
import { withDeployment } from "../../../sim/runs/deployment/scenario.ts";

/** The result's name is `reference`. An error's message starts with the source. */
export async function loadScenario(
  reference: string,
  builtIn: readonly Scenario[],
): Promise<Scenario> {
  const { source, ...overrides } = parseReference(reference);
  try {
    const base = isScenarioFile(source)
      ? await loadFile(source)
      : builtIn.find(({ name }) => name === source);
    if (base === undefined) throw new Error("no such scenario");
    return { ...withOverrides(base, overrides), name: reference, seedName: base.name };
  } catch (error) {
    throw new Error(`${source}: ${error instanceof Error ? error.message : String(error)}`, {
      cause: error,
    });
  }
}

/** The command line checks the range of `stores`. A saved schedule may be outside it. */
function withOverrides(scenario: Scenario, { stores, duration }: Overrides): Scenario {
  const endMs = duration === undefined ? Infinity : readDuration("--duration", duration);
  checkDuration("--duration", endMs, scenario.faultRules ?? [], scenario.deployment?.steps ?? []);
  const overridden = (one: Scenario): Scenario => ({
    ...one,
    ...(duration !== undefined && {
      safetyMs: endMs,
      hasFixedDuration: true,
      awaitsSteps: false,
    }),
    ...(stores !== undefined &&
      supportedOptions(one).stores !== false && { cluster: { ...one.cluster, stores: [stores] } }),
  });
  // A variant with a length or a cluster of its own is left out, unless all have one.
  const fitting = scenario.variants?.filter(({ change }) => {
    const changed = change(scenario);
    return (
      (duration === undefined || changed.safetyMs === scenario.safetyMs) &&
      (stores === undefined || changed.cluster === scenario.cluster)
    );
  });
  const variants = (fitting?.length === 0 ? scenario.variants : fitting)?.map((variant) => ({
    ...variant,
    change: (one: Scenario) => overridden(variant.change(one)),
  }));
  return { ...overridden(scenario), variants };
}

async function loadFile(path: string): Promise<Scenario> {
  const bytes = readBounded(path);
  // The compiler loads the client library and the runtime, which no built-in scenario needs.
  const { compileScenario } = await import("../../../proptest/scenarios/compile.ts");
  const definition = /\.json$/i.test(path) ? parseJson(bytes) : await importDefault(path);
  const { plan, ...scenario } = compileScenario(definition);
  const hash = createHash("sha256").update(bytes);
  const digest = (): string => hash.digest("hex").slice(0, 8);
  if (plan === undefined) return { ...scenario, digest: digest() };
  const { loadDeployment } = await import("./deployment.ts");
  const deployment = await loadDeployment(plan, dirname(path));
  const { store, placement, rules, steps } = deployment;
  // The settings and rules of other files are part of the scenario too.
  hash.update(
    JSON.stringify([store, placement, rules, steps], (_, value: unknown) =>
      typeof value === "bigint" ? String(value) : value,
    ),
  );
  return { ...withDeployment(scenario, deployment), digest: digest() };
}

async function importDefault(path: string): Promise<unknown> {
  const module = await importUserModule(path);
  if (module["default"] !== undefined) return module["default"];
  throw new Error("no default export; write `export default defineScenario({ ... })`");
}

/** Adds a scenario file's digest to the build id, so a campaign does not resume after an edit. */
export function hostFor(host: Host, scenarios: readonly Scenario[]): Host {
  const suffix = scenarios.map(({ digest }) => (digest === undefined ? "" : `+${digest}`)).join("");
  if (suffix === "") return host;
  return {
    ...host,
    campaigns: { ...host.campaigns, build: () => host.campaigns.build() + suffix },
  };
}
