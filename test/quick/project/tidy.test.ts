import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { suite } from "../../harness.ts";
import { folderCycles, importCycles } from "../../rig/project/tidy/cycles.ts";
import { FOLDERS, RULES } from "../../rig/project/tidy/rules.ts";
import type { Rule, SourceFile } from "../../rig/project/tidy/rules.ts";
import { unselectableSwitches } from "../../rig/project/tidy/switches.ts";

const test = suite("tidy");

const root = fileURLToPath(new URL("../../../../", import.meta.url));
/** What a program of ours wrote. */
const GENERATED: readonly string[] = ["engine/protocol/gen/", "server/coprocessor/gen/"];
/** Full of offences, for the rules to find. */
const PLANTED = "test/rig/project/tidy/rules.ts";

const sources: SourceFile[] = FOLDERS.flatMap((folder) =>
  readdirSync(join(root, folder), { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".ts") && !name.includes("node_modules"))
    .sort()
    .map((name) => sourceOf(`${folder}/${name.replaceAll("\\", "/")}`)),
).filter(({ path }) => path !== PLANTED && !GENERATED.some((folder) => path.startsWith(folder)));

function sourceOf(path: string, text: string = readFileSync(join(root, path), "utf8")): SourceFile {
  return { path, lines: text.replace(/\n$/, "").split("\n") };
}

const found = (rule: Rule, files: readonly SourceFile[]): string[] =>
  files.flatMap((file) =>
    [...rule.check(file)].map(({ line, message }) => `${file.path}:${line}: ${message}`),
  );

for (const rule of RULES) {
  test(rule.title, () => {
    const planted = sourceOf(rule.planted.path, rule.planted.text);
    assert.is(found(rule, [planted]).length, 1, "the rule finds what it forbids");
    const offences = found(rule, sources);
    assert.ok(offences.length === 0, `${rule.title}:\n${offences.join("\n")}`);
  });
}

test("the simulator has no import cycle", () => {
  const a = sourceOf("sim/a.ts", 'import type { B } from "./b.ts";');
  const b = sourceOf("sim/b.ts", 'import { a } from "./a.ts";');
  assert.equal(importCycles([a, b]), ["sim/a.ts > sim/b.ts > sim/a.ts"]);
  assert.equal(importCycles(sources.filter(({ path }) => path.startsWith("sim/"))), []);
});

test("no folders import each other in a circle, except for types", () => {
  const a = sourceOf("sim/a/one.ts", 'import { b } from "../b.ts";');
  const [b, typed] = ["", "type "].map((kind) =>
    sourceOf("sim/b.ts", `import ${kind}{\n  A,\n} from "./a/two.ts";`),
  );
  assert.equal(folderCycles([a, b!]), ["sim/a > sim/b.ts > sim/a"]);
  assert.equal(folderCycles([a, typed!]), []);
  assert.equal(folderCycles(sources.filter(({ path }) => !path.startsWith("test/"))), []);
});

test("a server or `open` can select every switch of the engine", () => {
  const fields = "  readonly replays?: boolean;\n  readonly syncs: boolean;\n";
  const engine = sourceOf("engine/a.ts", `export interface AConfig {\n${fields}}`);
  const runtime = sourceOf("runtime/a.ts", '// replays: true\nf({ syncs: file["sync"] });');
  assert.equal(unselectableSwitches([engine, runtime]), ["engine/a.ts:2: replays"]);
  const declared = sourceOf("runtime/a.ts", 'f({ field: "a.syncs" }, { field: "a.noreplays" });');
  assert.equal(unselectableSwitches([engine, declared]), ["engine/a.ts:2: replays"]);
  assert.equal(unselectableSwitches(sources), []);
});

test("one module of the product asks which system it runs on", () => {
  const asking = sources
    .filter(({ path }) => !/^(test|bench)\//.test(path))
    .filter(({ lines }) => lines.some((line) => line.includes("process.platform")));
  assert.equal(
    asking.map(({ path }) => path),
    ["runtime/system.ts"],
  );
});

test("there are sources to be tidy about", () => {
  assert.ok(sources.length > 20, `${sources.length} files`);
  assert.ok(sources.some(({ path }) => path === "sim/specification/operations.ts"));
});

test.run();
