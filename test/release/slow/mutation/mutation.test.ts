import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { runInNewContext } from "node:vm";
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { suite } from "../../../harness.ts";
import { runCommand } from "../../../tools/mutation/command.ts";
import { HARMLESS } from "../../../tools/mutation/harmless.ts";
import { Probes, PROBES } from "../../../tools/mutation/probes.ts";
import { allSites, instrument, sampleOf, sitesOf } from "../../../tools/mutation/sites.ts";
import { type Measure, Survey } from "../../../tools/mutation/survey.ts";

const test = suite("mutation");
const root = fileURLToPath(new URL("../../../../..", import.meta.url));

const SOURCE = `type Unused = number;
function f(a: boolean, b: boolean, c: boolean): boolean {
  if (a && b) c = !!c;
  if (a || !(b && c)) return true;
  return false;
}`;
const SITES = sitesOf("f.ts", SOURCE);

test("sites are early exits and their terms, whose names survive edits of other lines", () => {
  const guard = "f.ts f: a || !(b && c)";
  assert.equal(
    SITES.map(({ place, name }) => [place, name]),
    [
      ["f.ts:4:3", guard],
      ["f.ts:4:7", `${guard}, without a`],
      ["f.ts:4:12", `${guard}, without !(b && c)`],
      ["f.ts:4:14", `${guard}, without b`],
      ["f.ts:4:19", `${guard}, without c`],
    ],
  );
  const other =
    "const a = 1;\nfunction g(b: boolean, c: boolean) {\n if (a || !(b && c)) return;\n}\n";
  assert.equal(
    sitesOf("f.ts", other + SOURCE)
      .slice(-SITES.length)
      .map(({ name }) => name),
    SITES.map(({ name }) => name),
  );
});

test("a mutant computes its condition without the term, and decides if the result differs", () => {
  type Condition = (a: boolean, b: boolean, c: boolean) => boolean;
  const original: Condition = (a, b, c) => a || !(b && c);
  const mutants: Condition[] = [
    () => false,
    (_, b, c) => !(b && c),
    (a) => a,
    (a, _, c) => a || !c,
    (a, b) => a || !b,
  ];
  const code = instrument("f.ts", SOURCE, SITES);
  for (const [i, mutant] of mutants.entries()) {
    for (let bits = 0; bits < 8; bits++) {
      const args = [bits % 2 === 1, bits % 4 > 1, bits > 3] as const;
      const [on, off] = [new Probes(5, [i]), new Probes(5, [])];
      const result = (probes: Probes): unknown =>
        runInNewContext(`${code}; f(${args.join()})`, { [PROBES]: probes });
      assert.equal([result(on), result(off)], [mutant(...args), original(...args)]);
      assert.is(on.decided.has(i), mutant(...args) !== original(...args));
      assert.is(off.hits[i], on.changed.length, "the run without it shows whether it acts");
    }
  }
});

test("a mutant that makes a loop endless ends its run", () => {
  const probes = new Probes(1, [0], [1]);
  assert.throws(() => {
    while (probes.part(0, false, true) !== true);
  }, /endless/);
  assert.is(probes.endless, 0);
});

test("a sample is uniform, and a larger count extends it", () => {
  const firsts = Array.from({ length: 1500 }, (_, seed) => sampleOf(SITES, `${seed}`, 1)[0]);
  for (const site of SITES)
    assert.ok(Math.abs(firsts.filter((first) => first === site).length - 300) < 50);
  assert.equal(sampleOf(SITES, "x", 9).slice(0, 2), sampleOf(SITES, "x", 2));
});

test("each mutant that is marked harmless exists, and has a reason", () => {
  const marked = Object.keys(HARMLESS);
  const sites = allSites(root, (file) => marked.some((name) => name.startsWith(`${file} `)));
  assert.equal(
    marked.filter((name) => !HARMLESS[name] || !sites.some((site) => site.name === name)),
    [],
  );
});

const CLASS_OF = {
  fails: "caught",
  "breaks the simulator": "unnoticed",
  "fails with another": "unnoticed",
  "changes the run": "unnoticed",
  "changes only its term": "never decided",
  "is not reached": "never decided",
} as const;
type Kind = keyof typeof CLASS_OF;

/** A run meets the mutants in their order, and ends at its first failure. */
const measureOf =
  (kinds: readonly Kind[]): Measure =>
  ({ on }) => {
    const hits = kinds.map((kind) => Number(kind !== "is not reached"));
    const changed: number[] = [];
    let failure;
    for (const i of on.toSorted((a, b) => a - b)) {
      const kind = kinds[i]!;
      if (kind === "is not reached") continue;
      const isSecond = kind === "fails with another" && changed.some((j) => kinds[j] === kind);
      changed.push(i);
      const isOfSimulator = kind === "breaks the simulator";
      if (kind !== "fails" && !isOfSimulator && !isSecond) continue;
      failure = { check: "votes", text: "", isOfSimulator };
      break;
    }
    const decided = changed.filter((i) => kinds[i] !== "changes only its term");
    return Promise.resolve({ cpuSeconds: 1, failure, hits, changed, decided });
  };

const RUN = { scenario: "calm", seed: "1" };

test("one seed classes all mutants, and catches only those that fail a check alone", async () => {
  const anyKinds = fc.array(fc.constantFrom(...(Object.keys(CLASS_OF) as Kind[])), {
    size: "medium",
  });
  const property = fc.property(anyKinds, async (kinds) => {
    const survey = new Survey(kinds.length, measureOf(kinds), () => undefined);
    await survey.visit(RUN);
    assert.equal(
      survey.results.map((result) => result.class),
      kinds.map((kind) => CLASS_OF[kind]),
    );
  });
  await fc.assert(property);
});

test("a hundred survivors cost one run a seed, and the command ends with the budget", async () => {
  const kinds = Array<Kind>(100).fill("changes the run");
  const survey = new Survey(kinds.length, measureOf(kinds), () => undefined);
  await runCommand({ seconds: 20, firstSeed: 1, scenarios: [], jobs: 1 }, survey);
  assert.equal([survey.seeds, survey.spentSeconds, survey.totalSeconds], [20, 20, 20]);
});

test("a seed that fails without a mutant catches none", async () => {
  const always: Measure = (task, limit) => measureOf(["fails"])({ ...task, on: [0] }, limit);
  const survey = new Survey(1, always, () => undefined);
  await survey.visit(RUN);
  assert.equal([survey.results[0]!.class, survey.falseAlarms.length], ["never decided", 1]);
});

function printed(script: string, ...args: string[]): string {
  const main = fileURLToPath(new URL(`../../../tools/${script}`, import.meta.url));
  const { status, stdout, stderr } = spawnSync(process.execPath, [main, ...args], {
    encoding: "utf8",
  });
  return `${stdout}${stderr}status ${status}`;
}

test("the command applies a mutant at load time, and the simulator catches it", () => {
  const file = "engine/raft/step.ts";
  const { place } = sitesOf(file, readFileSync(join(root, file), "utf8")).find(({ name }) =>
    name.endsWith(`onTick: draft.role !== "leader"`),
  )!;
  const output = printed("mutation/main.js", place, "--budget", "60", "--scenario", "steady-reads");
  assert.match(output, /Caught 1 of 1.*status 0$/s);
});

test("a blind hunt refuses an edit that does not compile", () => {
  const directory = mkdtempSync(join(tmpdir(), "rutile-blind-"));
  const file = join(directory, "bugs.json");
  const edit = {
    file: "engine/base/features.ts",
    find: "return level >=",
    replace: "return lveel >=",
  };
  writeFileSync(file, JSON.stringify({ bugs: [{ id: "typo", edits: [edit] }] }));
  const output = printed("planted/blind.js", file, "1");
  rmSync(directory, { recursive: true });
  assert.match(output, /^error: typo: does not compile.*lveel.*status 2$/s);
});

test.run();
