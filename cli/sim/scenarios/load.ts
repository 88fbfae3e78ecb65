/** Resolves a scenario reference: loads the file or finds the built-in, then applies overrides. */
import { createHash } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import { importUserModule } from "../../common/user-module.ts";
import { problemOf } from "../../../runtime/problem.ts";
import type { Host } from "../../../sim/frontends/commands.ts";
import { readDuration } from "../../../sim/frontends/custom/fields.ts";
import type { Scenario } from "../../../sim/runs/scenario.ts";
import { supportedOptions } from "../../../sim/runs/supported-options.ts";
import { isScenarioFile, type Overrides, parseReference } from "./reference.ts";
import { decodeText } from "../../../runtime/text-file.ts";

const MAX_FILE_BYTES = 16 << 20;

/** The result's name is `reference`. Errors have a one-line message that starts with the source. */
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
  const overridden = (one: Scenario): Scenario => ({
    ...one,
    ...(duration !== undefined && {
      safetyMs: readDuration("--duration", duration),
      hasFixedDuration: true,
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
  const digest = createHash("sha256").update(bytes).digest("hex").slice(0, 8);
  return { ...compileScenario(definition), digest };
}

function readBounded(path: string): Uint8Array {
  try {
    const stat = statSync(path);
    if (stat.isFile() && stat.size <= MAX_FILE_BYTES) return readFileSync(path);
  } catch (error) {
    throw new Error(problemOf(error), { cause: error });
  }
  throw new Error(`not a regular file of at most ${MAX_FILE_BYTES >> 20} MiB`);
}

function parseJson(bytes: Uint8Array): unknown {
  const text = decodeText(bytes);
  try {
    return JSON.parse(text);
  } catch (error) {
    const message = (error as Error).message.replace(/\s+/g, " ");
    const position = /at position (\d+)/.exec(message)?.[1];
    const line =
      position === undefined
        ? ""
        : ` in line ${text.slice(0, Number(position)).split("\n").length}`;
    throw new Error(`invalid JSON${line}: ${message}`, { cause: error });
  }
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
