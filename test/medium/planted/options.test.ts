import * as assert from "uvu/assert";
import { suite } from "../../harness.ts";
import type { PlantedBug } from "../../tools/planted/bug.ts";
import { BUGS } from "../../tools/planted/bugs.ts";
import { FOUND_BUGS } from "../../tools/planted/found.ts";
import { type Options, run } from "../../tools/planted/options.ts";

const test = suite("planted bugs: command line");

/** What it does for a command line. */
async function asked(line: string): Promise<Asked> {
  const got: Asked = { act: "", bugs: [], options: undefined, argv: [], told: "", status: 0 };
  const write = (text: string): void => void (got.told += text);
  const noting = (act: string) => (bugs: readonly PlantedBug[], options: Options) => {
    Object.assign(got, { act, bugs, options });
    return Promise.resolve(1);
  };
  const acts = {
    hunt: noting("hunt"),
    replay: noting("replay"),
    simulate: (bug: PlantedBug, argv: readonly string[]) => {
      Object.assign(got, { act: "simulate", bugs: [bug], argv });
      return Promise.resolve(1);
    },
  };
  const argv = line.split(" ").filter((word) => word !== "");
  got.status = await run(argv, acts, { write, writeError: write });
  return got;
}

interface Asked {
  readonly act: string;
  readonly bugs: readonly PlantedBug[];
  readonly options: Options | undefined;
  readonly argv: readonly string[];
  told: string;
  status: number;
}

const ids = ({ bugs }: Asked): readonly string[] => bugs.map(({ id }) => id);

test("without arguments all bugs are hunted five times, by random seeds", async () => {
  const { act, bugs, options, status } = await asked("");
  assert.is(act, "hunt");
  assert.equal(bugs, BUGS);
  assert.equal([options?.starts, options?.seeds, options?.jobs], [5, undefined, 2]);
  assert.equal([options?.cpu, status], [Infinity, 1]);
});

test("list prints a line for each planted and each found bug, and hunts none", async () => {
  const all = await asked("list");
  assert.equal([all.act, all.status], ["", 0]);
  assert.equal(
    all.told.match(/^[^:]+/gm),
    [...BUGS, ...FOUND_BUGS].map(({ id }) => id),
  );
  const one = await asked("list only-voter");
  assert.is(one.told, "only-voter: a restarted only voter elects itself at once (Rutile)\n");
});

test("bugs are hunted in the order of the list, each once", async () => {
  const got = await asked("T01 --seeds 30 --keep R01 T01");
  assert.equal(ids(got), ["R01", "T01"]);
  assert.equal([got.options?.seeds, got.options?.keep], [30, true]);
});

test("the schedules of all bugs or of some are replayed", async () => {
  const [all, some] = [await asked("--replay"), await asked("S01 --replay --jobs 3")];
  assert.equal([all.act, all.bugs], ["replay", [...BUGS, ...FOUND_BUGS]]);
  assert.equal([some.act, ids(some), some.options?.jobs], ["replay", ["S01"], 3]);
});

test("the shards of a replay have each bug once", async () => {
  const shards = await Promise.all([0, 1, 2].map((i) => asked(`--replay --shard ${i}/3`)));
  assert.equal(shards.flatMap(ids).sort(), ids(await asked("--replay")).toSorted());
  assert.ok(shards.every(({ bugs }) => bugs.length > 0));
});

test("a command of the simulator is run with one bug, whatever its own flags are", async () => {
  const got = await asked("sim C01 shrink clock-trouble --seed 2 --help");
  assert.equal(ids(got), ["C01"]);
  assert.equal(got.argv, ["shrink", "clock-trouble", "--seed", "2", "--help"]);
  assert.is(got.status, 1);
});

test("an invalid command line is reported in one line", async () => {
  const wrong: readonly (readonly [line: string, problem: string])[] = [
    ["--hunts 3", "unknown option '--hunts'"],
    ["R99", "'R99' is invalid"],
    ["sim R99 calm", "'R99' is invalid"],
    ["sim R01", "missing required argument 'arguments'"],
    ["--seeds many", "'many' is invalid"],
    ["--seeds 0", "'0' is invalid"],
    ["--replay --keep", "cannot be used with option '--keep'"],
  ];
  for (const [line, problem] of wrong) {
    const got = await asked(line);
    assert.is(got.status, 2, line);
    assert.ok(got.told.includes(problem), `${line}: ${got.told}`);
    assert.is(got.told.trim().split("\n").length, 1, line);
    assert.is(got.act, "");
  }
});

test("help names every bug", async () => {
  const { told, status } = await asked("R01 --help");
  assert.is(status, 0);
  for (const { id } of BUGS) assert.ok(told.includes(id), id);
});

test.run();
