/**
 * Proof of determinism: some runs are done twice more, one after the other, in another process. All
 * three must leave the same trace, which covers every event and the verdict.
 */
import { firstDivergence } from "../../base/trace/divergence.ts";
import { textHash } from "../../base/trace/hash.ts";
import type { Recording } from "../../base/trace/trace.ts";
import type { Host } from "./host.ts";
import type { Job, Summary } from "./summary.ts";
import { commandsOf, NOT_DETERMINISTIC, type RunName, runNameOf } from "./summary.ts";
import type { Workers } from "./workers.ts";

/** One run in so many is done again; of each batch one at least. */
const ONE_IN = 100;
/** How many differing runs are analysed. */
const MOST_EXPLAINED = 3;

/** Which ones is decided by their names, so that it is the same ones each time. */
export function repeatedOf(jobs: readonly Job[]): readonly Job[] {
  const chosen = jobs.filter(({ scenario, seed }) => repeatsOne(scenario, seed));
  return chosen.length > 0 ? chosen : jobs.slice(0, 1);
}

/** Whether this run is one of them. */
export const repeatsOne = (scenario: string, seed: string): boolean =>
  textHash(`${scenario}/${seed}`) % ONE_IN === 0;

/** Repeats a sample of the runs. Returns how many were repeated, and how many differed. */
export async function repeat(
  jobs: readonly Job[],
  summaries: readonly Summary[],
  count: number,
  host: Pick<Host, "startWorkers" | "write">,
): Promise<{ readonly repeated: number; readonly differing: number }> {
  // What has no trace has not run to its end: that has failed already.
  const firsts = new Map(
    summaries.filter(({ trace }) => trace !== "").map((one) => [keyOf(one), one]),
  );
  const again = repeatedOf(jobs.filter((job) => firsts.has(keyOf(runNameOf(job)))));
  const workers = host.startWorkers(count);
  const start = (): Workers => host.startWorkers(1);
  let differing = 0;
  const check = async (job: Job): Promise<void> => {
    const name = runNameOf(job);
    const first = firsts.get(keyOf(name)) as Summary;
    const second = await run(workers, { ...job, twice: true });
    if (isSame(first, second)) return;
    differing += 1;
    const difference = await differenceOf(job, first, second, start, differing);
    host.write(tellDifference(name, difference));
  };
  await Promise.all(again.toReversed().map(check));
  workers.end();
  return { repeated: again.length, differing };
}

const keyOf = ({ scenario, seed }: RunName): string => `${scenario}/${seed}`;

export const run = (workers: Workers, job: Job): Promise<Summary> =>
  new Promise((done) => workers.run(job, done));

/** What is known of a run, and what its process had done before. */
type Ran = Pick<Summary, "trace" | "before">;

/** Whether a run that was done `again`, twice, went as it had the first time. */
export const isSame = (first: Ran, again: Summary): boolean =>
  first.trace === again.trace && again.secondTrace === again.trace;

/** Describes the `number`th difference. `start` returns a fresh process. */
export async function differenceOf(
  job: Job,
  first: Ran,
  again: Summary,
  start: () => Workers,
  number: number,
): Promise<string> {
  if (again.trace === "") return `the repeated run did not finish: ${again.text}`;
  const traces = `traces ${first.trace}, ${again.trace}, ${again.secondTrace}`;
  if (number > MOST_EXPLAINED) return traces;
  return `${traces}\n${await firstDifference(job, [first, again], start)}`;
}

/** Formats a difference for the terminal. */
export function tellDifference(name: RunName, difference: string): string {
  const { scenario, seed } = name;
  const lines = difference.split("\n").slice(0, 2);
  const commands = Object.values(commandsOf(name, NOT_DETERMINISTIC));
  return `FAIL ${scenario} seed=${seed}: not deterministic: ${[...lines, ...commands].join("\n     ")}\n`;
}

/**
 * Finds the first event that differs. To reproduce state that leaks between runs, it records in
 * fresh processes, the last time after the runs that came before.
 */
async function firstDifference(
  job: Job,
  runs: readonly Ran[],
  start: () => Workers,
): Promise<string> {
  const [one, two] = await recorded(start(), [], { ...job, twice: true });
  const within = divergenceText(one, two, ["in a fresh process", "in its second run"]);
  if (within !== undefined) return within;
  const [other] = await recorded(start(), [], job);
  const between = divergenceText(one, other, ["in one fresh process", "in another"]);
  if (between !== undefined) return between;
  for (const { before = [] } of runs) {
    if (before.length === 0) continue;
    const [later] = await recorded(start(), before, job);
    const sides = ["in a fresh process", `after ${before.length} other runs`] as const;
    const behind = divergenceText(one, later, sides);
    if (behind !== undefined) return behind;
  }
  return "recorded in fresh processes, and after the same runs as before, it is always the same";
}

async function recorded(
  workers: Workers,
  before: readonly Job[],
  job: Job,
): Promise<readonly Recording[]> {
  for (const one of before) await run(workers, one);
  const { recordings = [] } = await run(workers, { ...job, recorded: true });
  workers.end();
  return recordings;
}

/** Where two runs were. */
const SIDES: readonly [string, string] = ["in one run", "in the other"];

/** The first event that differs, with both sides; undefined where none does. */
export function divergenceText(
  a: Recording | undefined,
  b: Recording | undefined,
  [here, there]: readonly [string, string] = SIDES,
): string | undefined {
  const at = firstDivergence(a?.hashes ?? [], b?.hashes ?? []);
  if (at === undefined) return undefined;
  const side = (recording: Recording | undefined): string => recording?.labels[at - 1] ?? "the end";
  const [ours, theirs] = [side(a), side(b)];
  // A label rounds times and leaves payloads out; the hash does neither.
  const hidden = ours === theirs ? ", in its exact time, its payload or what it led to" : "";
  return `event ${at} differs: "${ours}" ${here}, "${theirs}" ${there}${hidden}`;
}
