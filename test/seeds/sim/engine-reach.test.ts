/** No engine file exists for the runtime alone. Compiled files are read, so types do not count. */
import { readdirSync, readFileSync } from "node:fs";
import { join, posix } from "node:path";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { suite } from "../../harness.ts";
import { SIMULATED_FOLDERS } from "../../../cli/sim/coverage/simulated.ts";

const test = suite("sim/engine-reach");

const root = fileURLToPath(new URL("../../../../", import.meta.url));
/** Printers and generated codecs. */
const DECIDES_NOTHING = /\/describe\.js$|^engine\/protocol\/gen\//;
const CODE = /=>|\bfunction\b|\bclass\b/;
const LINK = /^(import|export) ([^;"]*) from "(\.[^"]+)";/gm;

const filesIn = (folder: string): string[] =>
  readdirSync(join(root, folder), { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".ts") && !name.endsWith(".d.ts"))
    .map((name) => `${folder}/${name.replaceAll("\\", "/").replace(/ts$/, "js")}`);

/** A list of re-exports counts only for an importer that uses one of its names. */
function reachedFrom(entries: readonly string[], code: ReadonlyMap<string, string>): Set<string> {
  const links = new Map(Array.from(code, ([file, text]) => [file, [...text.matchAll(LINK)]]));
  const reached = new Set(entries);
  const follow = (file: string, keyword: string, importer: string): void => {
    for (const [, kind, clause, path] of links.get(file) ?? []) {
      if (kind !== keyword) continue;
      const names = clause!.match(/\w+/g) ?? [];
      if (clause !== "*" && !names.some((name) => importer.includes(name))) continue;
      const target = posix.join(posix.dirname(file), path!);
      reached.add(target);
      follow(target, "export", importer);
    }
  };
  for (const file of reached) follow(file, "import", code.get(file) ?? "");
  return reached;
}

test("an unused re-export and an import of types reach nothing", () => {
  const code = new Map([
    ["sim", 'import * as all from "./index";\nimport {} from "./types";\nall.step();'],
    ["index", 'export { step } from "./used";\nexport { hold } from "./unused";'],
  ]);
  assert.equal([...reachedFrom(["sim"], code)], ["sim", "index", "used"]);
});

test("the simulator imports every engine file that has code, except printers and codecs", () => {
  const [sim, engine] = [filesIn("sim"), SIMULATED_FOLDERS.flatMap(filesIn)];
  const code = new Map(
    [...sim, ...engine].map((file) => [file, readFileSync(join(root, "dist", file), "utf8")]),
  );
  const reached = reachedFrom(sim, code);
  const hasCode = (file: string): boolean =>
    CODE.test(code.get(file)!.replaceAll(/\/\*.*?\*\//gs, ""));
  assert.equal(
    engine.filter((file) => !reached.has(file) && !DECIDES_NOTHING.test(file) && hasCode(file)),
    [],
  );
});

test.run();
