import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { listPlaces, type RanBlock } from "../../../../cli/sim/coverage/places.ts";
import { changesSince } from "../../../../cli/sim/coverage/changed-lines.ts";
import { totalsText } from "../../../../cli/sim/coverage/never-run.ts";
import { suite } from "../../../harness.ts";

const test = suite("sim/never-run");

const CLI = fileURLToPath(new URL("../../../../cli/main.js", import.meta.url));
const PROBE = new URL("../../../../cli/sim/coverage/probe.js", import.meta.url).href;
/** Code from Node's compile cache has no counters for its blocks. */
const env = { ...process.env, NODE_DISABLE_COMPILE_CACHE: "1" };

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
    import { takeBlocks } from "${PROBE}";
    console.log(JSON.stringify(await takeBlocks()));`,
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
    const ran = JSON.parse(output.toString()) as RanBlock[];
    const functions = listPlaces(join(root, "engine"), join(root, "no sources"), ["function"], ran);
    assert.equal(
      functions
        .filter((one) => one.ran === false)
        .map(({ file, line, name }) => `${file}:${line} ${name}`),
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

test("a branch counts if it first runs in a later seed, with all others of its function", () => {
  const files = {
    "package.json": '{ "type": "module" }',
    "main.js": `import { admit } from "./engine/a.js";
      import { takeBlocks } from "${PROBE}";
      admit(1);
      const first = await takeBlocks();
      admit(1); admit(9);
      console.log(JSON.stringify([...first, ...(await takeBlocks())]));`,
    "engine/a.js": "const MAX_N = 5; export function admit(n) { if (n > MAX_N) n = 0; }",
  };
  inFolder(files, (root) => {
    const output = execFileSync(process.execPath, ["--import", PROBE, join(root, "main.js")]);
    const ran = JSON.parse(output.toString()) as RanBlock[];
    const [limit] = listPlaces(join(root, "engine"), join(root, "no sources"), ["limit"], ran);
    assert.is(limit?.ran, true);
  });
});

const BRANCHES = {
  "package.json": '{ "type": "module" }',
  "main.js": `import { admit, check } from "./engine/a.js";
    import { takeBlocks } from "${PROBE}";
    admit(1, 1); check({ leads: true });
    const first = await takeBlocks();
    admit(9, 1);
    console.log(JSON.stringify([...first, ...(await takeBlocks())]));`,
  "engine/a.js": `const [MAX_KEYS, MAX_BYTES, refuse] = [5, 5, () => 0];
    export function admit(keys, bytes) {
      if (keys > MAX_KEYS) return refuse("keys");
      if (bytes <= MAX_BYTES) return keys < MAX_KEYS;
      return { ok: false };
    }
    export function check({ leads, merges, splits, isWrong }) {
      if (leads && isWrong) return "a wrong leader";
      if (merges && isWrong) return "a wrong merge";
      if (!splits || !isWrong) return;
      violated("split");
    }\n`,
};

test("rules, error branches and limits count as reached in any run of a worker", () => {
  inFolder(BRANCHES, (root) => {
    const output = execFileSync(process.execPath, ["--import", PROBE, join(root, "main.js")]);
    const blocks = JSON.parse(output.toString()) as RanBlock[];
    const places = listPlaces(
      join(root, "engine"),
      join(root, "none"),
      ["rule", "error", "limit"],
      blocks,
    );
    assert.equal(
      places.map(({ kind, name, ran }) => [kind, name, ran]),
      [
        ["limit", "keys > MAX_KEYS", true],
        ["error", 'refuse("keys")', true],
        ["limit", "bytes <= MAX_BYTES", false],
        ["limit", "keys < MAX_KEYS", undefined],
        ["error", "{ ok: false }", false],
        ["rule", '"a wrong leader"', true],
        ["rule", '"a wrong merge"', false],
        ["rule", 'violated("split")', false],
      ],
    );
  });
});

test("the lines since a commit are those added or edited, also in new and moved files", () => {
  const lines = Array.from({ length: 20 }, (_, i) => `const line${i + 1} = 0;\n`);
  const files = { "engine/a.ts": lines.join(""), "engine/b.ts": lines.join("//\n") };
  inFolder(files, (root) => {
    const identity = ["-c", "user.name=test", "-c", "user.email=test@example.com"];
    const git = (...args: string[]) => execFileSync("git", [...identity, ...args], { cwd: root });
    assert.match(JSON.stringify(changesSince(root, "HEAD")), "a clone of");
    git("init", "-q");
    git("add", ".");
    git("commit", "-qm", "first", "--no-gpg-sign");
    git("checkout", "-qb", "ahead");
    writeFileSync(join(root, "engine/a.ts"), lines.with(17, "theirs;\n").join(""));
    git("commit", "-qam", "second", "--no-gpg-sign");
    git("checkout", "-q", "-");
    git("mv", "engine/b.ts", "engine/moved.ts");
    const edited = lines.toSpliced(14, 1).toSpliced(9, 0, "one;\n", "two;\n").with(2, "edit;\n");
    writeFileSync(join(root, "engine/a.ts"), edited.join(""));
    writeFileSync(join(root, "engine/new.ts"), "new;\n");
    const changes = changesSince(root, "ahead");
    assert.ok(changes.ok);
    const changed = (file: string) =>
      lines.map((_, i) => i + 1).filter((line) => changes.hasChanged(`engine/${file}.ts`, line));
    assert.equal([changed("a"), changed("moved"), changed("new").length], [[3, 10, 11], [], 20]);
    const inRanges = [9, 10].map((last) => changes.hasChanged("engine/a.ts", 4, last));
    assert.equal(inRanges, [false, true]);
    assert.match(JSON.stringify(changesSince(root, "--help")), "there is no commit --help");
  });
});

test("a batch lists the functions that it never ran at their source lines", () => {
  inFolder({}, (root) => {
    const path = join(root, "list.txt");
    const args = [CLI, "sim", "moving-oracle", "--duration", "1s", "--seeds", "1", "--never-run"];
    const output = execFileSync(process.execPath, [...args, path], { env, encoding: "utf8" });
    assert.match(output, /engine functions never run: .*\nlist: .*\nPASS runs=1 /);
    const list = readFileSync(path, "utf8");
    const source = readFileSync(
      new URL("../../../../../engine/base/assert.ts", import.meta.url),
      "utf8",
    );
    const line = source.split("\n").findIndex((text) => text.includes("function unreachable")) + 1;
    assert.match(list, `engine/base/assert.ts:${line} unreachable\n`);
    assert.not.match(list, /assert\.ts:\d+ assert$/m);
    assert.match(list, /^sim\/checkers\/published\/pending-commits\.ts:\d+ `serves /m);
    assert.match(list, /^limits that never bound: \d+ of \d+.*\nengine\//m);

    const refused = spawnSync(process.execPath, [...args, join(root, "missing/list.txt")]);
    assert.is(refused.status, 2);
    assert.match(refused.stderr.toString(), "cannot write");
  });
});

test.run();
