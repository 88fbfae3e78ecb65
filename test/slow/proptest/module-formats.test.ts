/** `load` gives the results of Node's own `import()`. */
import * as assert from "uvu/assert";
import { simulate } from "rutile/sim";
import { suite } from "../../harness.ts";
import { failureOf, SMALL } from "../../rig/proptest/programs.ts";
import { project } from "../../rig/proptest/project.ts";

const test = suite("the formats of loaded modules");

interface Result {
  readonly default: unknown;
}

const loaded = async (url: URL): Promise<unknown> =>
  (await simulate(({ load }) => load<Result>(url), SMALL)).value.default;

const PROJECTS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  "live bindings and each form of export": {
    "main.mjs": `#!/usr/bin/env node
      import Default, { count, add, self, "a b" as quoted, x, rest } from "./a.mjs"
      import * as all from "./b.mjs"
      const before = count
      add()
      if (before) add(); else add\`\`
      const shadow = (count) => ({ count })
      export default ([before, { count }, shadow(9), self(), quoted, x, rest, new Default().n,
        Object.keys(all).sort(), all.inner.count, all.renamed, all.x, this, import.meta.url])`,
    "a.mjs": `export let count = 0; export function add() { [count] = [count + 1]; }
      export function self() { return typeof this; }
      export const { y: [x = 1], ...rest } = { y: [], z: 2 }; export { x as "a b" };
      export default class { n = 3 }
      [0].map(String)`,
    "b.mjs": `export * from "./a.mjs"; export * as inner from "./a.mjs";
      export { count as renamed } from "./a.mjs"; export const x = "own";`,
  },
  "cyclic imports through an index": {
    "main.mjs": `import { b } from "./index.mjs"; export default b;`,
    "index.mjs": `export * from "./a.mjs"; export * from "./b.mjs"; export default function () { return 2; }`,
    "a.mjs": `export * from "./index.mjs"; export const a = 1;`,
    "b.mjs": `import two, { a } from "./index.mjs"; export const b = [a, two()];`,
  },
  "top-level await and import()": {
    "main.mjs": `import "./slow.mjs"; import "./quick.mjs";
      export default (await import("./log" + ".mjs")).log.concat("main");`,
    "slow.mjs": `import { log } from "./log.mjs"; log.push("begun"); for await (const one of [1]) log.push(one);`,
    "quick.mjs": `import { log } from "./log.mjs"; log.push("quick");`,
    "log.mjs": `export const log = [];`,
  },
  "CommonJS, JSON and createRequire": {
    "main.mjs": `import a, { early, later } from "./a.cjs";
      import { createRequire } from "node:module";
      const same = createRequire(import.meta.url)("./a.cjs") === a;
      export default [early, a.b, a.code, a.default, same, (await later()).n];`,
    "a.cjs": `exports.__esModule = true; exports.default = 5;
      exports.early = require.main === module;
      this.b = require("./b"); exports.later = () => import("./c.mjs");
      try { require("./absent"); } catch ({ code }) { exports.code = code; } return;`,
    "b/index.js": `module.exports = [Object.keys(require("../a.cjs")), require("../data"), __dirname];`,
    "c.mjs": `export const n = 4;`,
    "data.json": `{ "n": 1 }`,
  },
  "the exports, imports and main files of packages": {
    "main.js": `import a from "dual"; import b from "old"; import c from "#own"; export default [a, b, c];`,
    "package.json": `{ "type": "module", "imports": { "#own": "./own.js" } }`,
    "own.js": `export default "own";`,
    "node_modules/dual/package.json": `{ "exports": { "module": "./no.js", "import": "./a.mjs", "require": "./a.js" } }`,
    "node_modules/dual/a.mjs": `export default "imported";`,
    "node_modules/dual/a.js": `module.exports = "required";`,
    "node_modules/old/index.js": `module.exports = require("dual");`,
  },
};

for (const [title, files] of Object.entries(PROJECTS))
  test(`${title} work as in Node`, async () => {
    const url = project(files);
    assert.equal(await loaded(url), ((await import(url.href)) as Result).default);
  });

test("TypeScript follows its tsconfig.json", async () => {
  const url = project({
    "main.ts": `import { Color, Shape } from "@/color"; import { Box } from "./src/box.js";
      import compiled from "./compiled.cjs"; import old = require("./old");
      export default [Color.Blue as Shape, new Box(2).size, Box.mark, compiled, old];`,
    "tsconfig.json": `{ "compilerOptions": { "experimentalDecorators": true, "paths": { "@/*": ["./src/*"] } } }`,
    "src/color.ts": `export enum Color { Red, Blue } export type Shape = number;`,
    "src/box.ts": `const mark = (target: any) => { target.mark = 3; };
      @mark export class Box { constructor(readonly size: number) {} }`,
    "compiled.cjs": `exports.__esModule = true; exports.default = 4;`,
    "old.ts": `export = 5;`,
  });
  assert.equal(await loaded(url), [1, 2, 3, 4, 5]);
});

for (const extension of ["mjs", "cjs", "ts"])
  test(`a report and a stack have the lines of a .${extension} file`, async () => {
    const url = project({
      [`main.${extension}`]: `// The compiler removes this line and the next.

        ${extension === "cjs" ? "exports.save" : "export const save"} = async (txn) => {
          await txn.put("a", "b");
          throw new Error("broken");
        };`,
    });
    const { message, cause } = await failureOf(async ({ load, txn }) => {
      await (await load<{ save: (client: object) => Promise<void> }>(url)).save(txn);
    }, SMALL);
    assert.match(message, `main.${extension}:4`);
    assert.match((cause as Error).stack!, `main.${extension}:5:`);
  });

for (const [files, expected] of [
  [{ "a.mjs": `import "./absent.js";` }, /^Cannot find module '.\/absent.js' from .*a.mjs/],
  [{ "a.mjs": `import { x } from "./b.mjs";`, "b.mjs": "" }, /has no export named 'x'/],
  [{ "a.mjs": `\nlet let;` }, /a.mjs: .*\(2:/],
  [{ "a.ts": `\nlet a: = 1;` }, /a.ts:2: /],
  [{ "a.css": "" }, /cannot run .*a.css; pass its exports/],
  [{ "a.cjs": `require("./b.mjs");`, "b.mjs": "await 0;" }, /top-level await/],
  [{ "a.mjs": `globalThis.Date.now();` }, /^Date.now\(\) at .*a.mjs:1:/],
] as const)
  test(`a wrong module fails with ${expected.source}`, async () => {
    const url = project(files);
    assert.match((await failureOf(({ load }) => load(url), SMALL)).message, expected);
  });

test.run();
