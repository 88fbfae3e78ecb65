import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { listFunctions, type RanFunction } from "../../simhost/coverage/functions.ts";
import { totalsText } from "../../simhost/coverage/never-run.ts";
import { suite } from "../harness.ts";

const test = suite("sim/never-run");

const CLI = fileURLToPath(new URL("../../runtime/cli.js", import.meta.url));
const PROBE = new URL("../../simhost/coverage/probe.js", import.meta.url).href;

function inFolder(files: Readonly<Record<string, string>>, body: (root: string) => void): void {
  const root = realpathSync(mkdtempSync(join(tmpdir(), "rutile-never-run-")));
  try {
    for (const [name, text] of Object.entries(files)) {
      mkdirSync(dirname(join(root, name)), { recursive: true });
      writeFileSync(join(root, name), text);
    }
    body(root);
  } finally {
    rmSync(root, { recursive: true });
  }
}

const FIXTURE = {
  "package.json": '{ "type": "module" }',
  "main.js": `import "./engine/a/loaded.js";
    import { takeFunctions } from "${PROBE}";
    console.log(JSON.stringify(await takeFunctions()));`,
  "engine/a/loaded.js": `export function unused() { return [].map(() => 1); }
    const curried = (a) => (b) => a + b;
    class Box { field = () => 1; static async make() {} get size() { return 1; } open() {} }
    export async function* used() {}
    curried("é😀"); Box.make(); new Box().size; used().next();\n`,
  "engine/b/unloaded.js": "export const table = { entry() {} };\n",
  "engine/b/gen/codec.js": "export function decode() {}\n",
};

test("nested functions and modules that were never loaded count as never run", () => {
  inFolder(FIXTURE, (root) => {
    const output = execFileSync(process.execPath, ["--import", PROBE, join(root, "main.js")]);
    const ran = JSON.parse(output.toString()) as RanFunction[];
    const functions = listFunctions(join(root, "engine"), join(root, "no sources"), ran);
    assert.equal(
      functions.filter((one) => !one.ran).map(({ file, line, name }) => `${file}:${line} ${name}`),
      [
        "a/loaded.js:1 unused",
        "a/loaded.js:1 unused > (anonymous)",
        "a/loaded.js:2 curried > (anonymous)",
        "a/loaded.js:3 Box > field",
        "a/loaded.js:3 Box > open",
        "b/gen/codec.js:1 decode",
        "b/unloaded.js:1 entry",
      ],
    );
    const totals = totalsText(functions);
    assert.match(totals, /^a +9 +5 +55\.6 %$/m);
    assert.match(totals, "7 of 11 (63.6 %); without generated code: 6 of 10 (60.0 %)");
  });
});

test("a batch lists the functions that it never ran at their source lines", () => {
  inFolder({}, (root) => {
    const path = join(root, "list.txt");
    const args = [CLI, "sim", "moving-oracle", "--duration", "1s", "--seeds", "1", "--never-run"];
    const output = execFileSync(process.execPath, [...args, path], { encoding: "utf8" });
    assert.match(output, /engine functions never run: .*\nlist: .*\nPASS runs=1 /);
    const list = readFileSync(path, "utf8");
    const source = readFileSync(new URL("../../../engine/base/assert.ts", import.meta.url), "utf8");
    const line = source.split("\n").findIndex((text) => text.includes("function unreachable")) + 1;
    assert.match(list, `engine/base/assert.ts:${line} unreachable\n`);
    assert.not.match(list, /assert\.ts:\d+ assert$/m);

    const refused = spawnSync(process.execPath, [...args, join(root, "missing/list.txt")]);
    assert.is(refused.status, 2);
    assert.match(refused.stderr.toString(), "cannot write");
  });
});

test.run();
