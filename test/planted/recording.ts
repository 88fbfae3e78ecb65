/**
 * `npm run planted -- --table`: the long run behind the track record. Every bug is hunted from
 * several seeds. The quickest bugs come first, and each hunt is
 * kept when it ends, a long one bit by bit: the run may be broken off at any time, and goes on
 * where it was.
 */
import { execFileSync } from "node:child_process";
import { durationText } from "../../sim/frontends/campaign/duration.ts";
import { BUDGETS, type PlantedBug } from "./bug.ts";
import { inTurns } from "./child.ts";
import type { Hunted } from "./hunt.ts";
import { FEWEST_STARTS, type Hunter, startHunter, startsOf, WARM_UP } from "./hunting.ts";
import { writePages } from "./pages.ts";
import { copying, planting } from "./plant.ts";
import { addHunt, type Entry, isOver, readHunts, type Run } from "./record.ts";
import { huntText, reportAlarms } from "./report.ts";

/** A bug is hunted from so many seeds; a slow one from as many as begin within this time. */
const SAMPLE = { least: FEWEST_STARTS, most: 10, seconds: 60 };

/** Seconds of a processor between two notes of how far a hunt has come. */
const PORTION = 100;

/** A part of the run, which goes through all bugs before the next one begins. */
interface Stage {
  readonly title: string;
  readonly isDone: (bug: PlantedBug) => boolean;
  readonly work: (bug: PlantedBug) => Promise<void>;
}

/** Hunts for `bugs`; gives an exit status, 1 where one survives or cannot be hunted. */
export async function record(
  root: string,
  bugs: readonly PlantedBug[],
  { jobs, renew }: { readonly jobs: number; readonly renew: boolean },
): Promise<number> {
  const build = buildOf(root);
  // Should a page have no place for its tables, that is better known now than in an hour.
  writePages(root);
  const begunMs = performance.now();
  const failed = new Set<PlantedBug>();
  await copying(root, "original", async (original) => {
    for (const { title, isDone, work } of stagesOf({ root, original, build, renew })) {
      const left = bugs.filter((bug) => !isDone(bug) && !failed.has(bug));
      const turns = left.map((bug) => async () => {
        try {
          await work(bug);
        } catch (error) {
          failed.add(bug);
          console.error(`${bug.id}: ${String(error)}`);
        }
        const time = durationText((performance.now() - begunMs) / 1000);
        console.log(`${title}: ${bugs.filter(isDone).length} of ${bugs.length} after ${time}`);
      });
      await inTurns(turns, jobs);
    }
  });
  const survived = bugs.filter((bug) =>
    readHunts(root).some((one) => one.bug === bug.id && isOver(bug, one) && !one.caught),
  );
  for (const { id } of survived) console.error(`${id} has survived`);
  return failed.size + survived.length > 0 ? 1 : 0;
}

/** Bugs whose first hunt takes long wait until the others are done. */
const stagesOf = (run: Run): readonly Stage[] => [
  hunts(run, 20),
  hunts(run, PORTION),
  hunts(run, Infinity),
];

const hunts = (run: Run, patience: number): Stage => ({
  title: "hunts",
  isDone: (bug) => leftOf(run, bug, patience) === undefined,
  work: (bug) => huntWhile(run, bug, patience),
});

/**
 * What is left to do for a bug, unless its first hunt has taken `patience` seconds in vain. Hunts
 * of other builds count, too, unless they are to be renewed.
 */
function leftOf({ root, build, renew }: Run, bug: PlantedBug, patience: number): Left | undefined {
  const known = readHunts(root).filter(
    (entry) => entry.bug === bug.id && (!renew || entry.build === build),
  );
  const left = nextHunt(bug, known);
  const waits = left?.first === 1 && (left.before?.cpuSeconds ?? 0) >= patience;
  return waits ? undefined : left;
}

/** A hunt that is to be made, or gone on with. */
export interface Left {
  readonly first: number;
  readonly before: Entry | undefined;
}

/** What is left to do for a bug of which `known` is known; undefined where it is nothing. */
export function nextHunt(bug: PlantedBug, known: readonly Entry[]): Left | undefined {
  let seconds = 0;
  for (const [i, first] of startsOf(SAMPLE.most).entries()) {
    if (i >= SAMPLE.least && seconds >= SAMPLE.seconds) return undefined;
    const before = known.find((one) => one.first === first);
    if (before === undefined || !isOver(bug, before)) return { first, before };
    seconds += before.cpuSeconds;
  }
  return undefined;
}

/** Hunts for a bug until it is done, or its first hunt has taken so many seconds in vain. */
const huntWhile = (run: Run, bug: PlantedBug, patience: number): Promise<void> =>
  planting(run.original, bug, async (copy) => {
    const hunter = startHunter(copy);
    try {
      for (let warmUp = WARM_UP; ; warmUp = 0) {
        const left = leftOf(run, bug, patience);
        if (left === undefined) return;
        await goOn(run, bug, hunter, left, { warmUp, cpuSeconds: Math.min(patience, PORTION) });
      }
    } finally {
      hunter.end();
    }
  });

async function goOn(
  { root, original, build }: Run,
  bug: PlantedBug,
  hunter: Hunter,
  { first, before }: Left,
  pace: { readonly warmUp: number; readonly cpuSeconds: number },
): Promise<void> {
  const { scenarios } = bug;
  const done = before?.seeds ?? 0;
  const limits = { done, seeds: BUDGETS[bug.tier], ...pace };
  const hunted = await hunter.ask({ scenarios, first, original, ...limits });
  const entry = { bug: bug.id, first, build, ...joined(before, hunted) };
  addHunt(root, entry);
  writePages(root);
  console.log(huntText(bug, first, entry));
  reportAlarms(hunted);
}

/** A hunt and what was done of it before. */
const joined = (before: Entry | undefined, hunted: Hunted): Hunted => ({
  seeds: hunted.seeds,
  cpuSeconds: (before?.cpuSeconds ?? 0) + hunted.cpuSeconds,
  caught: hunted.caught,
  falseAlarms: [...(before?.falseAlarms ?? []), ...hunted.falseAlarms],
});

/** What decides how long a hunt takes. */
const DECIDING: readonly string[] = ["engine", "sim", "scenarios", ":!scenarios/regressions"];

/** Day and name of the last commit of what is hunted in. Throws where there are later changes. */
function buildOf(root: string): string {
  const git = (...args: readonly string[]): string =>
    execFileSync("git", [...args, "--", ...DECIDING], { cwd: root, encoding: "utf8" }).trim();
  if (git("status", "--porcelain") !== "") {
    throw new Error("the record names commits, and there are changes without one");
  }
  return git("log", "-1", "--format=%cs %h");
}
