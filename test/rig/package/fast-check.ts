/** A property with `shrinkFaults`, in the form that each major version of fast-check takes. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";

interface Form {
  readonly imported: string;
  readonly property: string;
  readonly option: string;
}

const OLDER: Form = {
  imported: "fc",
  property: "asyncProperty",
  option: "asyncReporter: shrinkFaults",
};
const FORMS: Readonly<Record<string, Form>> = {
  "5.0.1": { imported: "* as fc", property: "property", option: "plugins: [shrinkFaults]" },
  "4.11.1": OLDER,
  "3.23.2": OLDER,
};

export const FAST_CHECK_VERSIONS: readonly string[] = Object.keys(FORMS);

const programOf = ({ imported, property, option }: Form): string => `
import ${imported} from "fast-check";
import { simulate, type SimulationError } from "rutile/sim";
import { arbitraryScenario, shrinkFaults } from "rutile/sim/fast-check";

const property = fc.${property}(arbitraryScenario(), fc.boolean(), async (world, isWanted) => {
  await simulate(async ({ txn }) => {
    if (!isWanted) fc.pre(false);
    let failures = 0;
    for (let i = 0; i < 20; i++) await txn.put("key " + i, "value").catch(() => failures++);
    if (failures > 0) throw new Error("a put has failed");
  }, world);
});
await fc.assert(property, { seed: 1, ${option} }).catch(({ message, cause }: Error) => {
  const { options, schedule } = cause as SimulationError;
  console.log(fc.__version, options.faults?.length, schedule.strikes.length, message);
});
`;

/** Replaces the project's fast-check. `node` runs Node in the project. */
export async function checkFastCheck(
  project: string,
  version: string,
  node: (...args: readonly string[]) => Promise<string>,
): Promise<void> {
  const install = ["install", "--save-dev", "--no-audit", `fast-check@${version}`];
  execFileSync("npm", install, { cwd: project, stdio: "pipe" });
  writeFileSync(join(project, "property.ts"), programOf(FORMS[version]!));
  const options = ["--noEmit", "--strict", "--module", "nodenext", "--types", "node"];
  await node("node_modules/typescript/bin/tsc", ...options, "property.ts");
  const printed = await node("property.ts");
  assert.ok(printed.startsWith(`${version} 1 1 Property failed after`), printed);
  assert.match(printed, /seed: 1, path: "[\d:]+".*\nCounterexample: \[\{.*\},true\]/);
}
