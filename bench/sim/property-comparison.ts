/** The CPU time of property tests in `rutile/sim`, alone or beside another build. */
import { execFileSync } from "node:child_process";
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";

const ROOT = fileURLToPath(new URL("../../../", import.meta.url));
const CHILD = fileURLToPath(new URL("property.js", import.meta.url));

export function compareProperty(against: string | undefined, runs: number): void {
  const roots = against === undefined ? [ROOT] : [ROOT, resolve(against)];
  const measured = roots.map((root) => {
    const output = execFileSync(process.execPath, [CHILD, root, String(runs)], {
      encoding: "utf8",
    });
    return JSON.parse(output) as Record<string, number>;
  });
  for (const [name, own] of Object.entries(measured[0]!)) {
    const other = measured[1]?.[name];
    const beside =
      other === undefined
        ? ""
        : `, the other build ${other.toFixed(1)} (${(other / own).toFixed(1)} times)`;
    console.log(`${name}: ${own.toFixed(1)} CPU-s${beside}`);
  }
}
