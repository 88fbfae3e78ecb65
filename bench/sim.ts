/**
 * The simulator: events a second of the calm and of the `swarm` scenario on one core, every checker
 * on, the share of the checks at the end, and the memory it takes; with `--seeds`, how long a batch
 * of short seeds takes on two cores. Its peer is the bare event loop: the same queue and trace hash
 * around events that do nothing, which is what is left of a run without engine and checkers.
 */
import { fork } from "node:child_process";
import { fileURLToPath } from "node:url";
import { whole } from "../runtime/cli/numbers.ts";
import { WORKER_FLAGS } from "../simhost/cli/workers.ts";
import { median, printTable } from "./measure.ts";
import type { Declare } from "./options.ts";
import { compare } from "./sim/comparison.ts";
import { comparePrograms } from "./sim/program-comparison.ts";
import type { Round } from "./sim/rounds.ts";
import { playSeeds } from "./sim/seeds.ts";

/** Virtual seconds of a seed in a batch. */
const SHORT_SECONDS = 60;
/** What clusters need to recover behind the safety phase, about. */
const RECOVERY_SECONDS = 5;

/** The first rounds measure the compiler: a batch of seeds has them once. */
const WARM_UP = 4;

const SWARMS = "swarm,swarm-transactions,swarm-keyspaces";

interface Options {
  readonly rounds: number;
  readonly seeds?: number;
  readonly against?: string;
  readonly programs?: number;
  readonly scenario: string;
  readonly cpu?: number;
}

export const declare: Declare = (program) =>
  program
    .command("sim")
    .description("simulated events a second in calm and in swarm, against the bare event loop")
    .option("--rounds <n>", "seeds that count", whole(1), 7)
    .option("--seeds <n>", "instead, a batch of so many seeds on two cores", whole(1))
    .option(
      "--against <checkout>",
      "instead, compare seeds and coverage with another built checkout",
    )
    .option("--programs <seeds>", "instead, a service and an idle hour in rutile/sim", whole(1))
    .option("--scenario <names>", "of the comparison, run in turn", SWARMS)
    .option("--cpu <seconds>", "instead, whole seeds for so long (120 with --against)", whole(1))
    .action(run);

async function run({ rounds, seeds, against, programs, scenario, cpu }: Options): Promise<void> {
  if (programs !== undefined) return comparePrograms(against, programs);
  if (against !== undefined || cpu !== undefined) return compare(against, scenario, cpu ?? 120);
  if (seeds !== undefined) return batch(seeds);
  const figures = (await play(WARM_UP + rounds)).slice(WARM_UP);
  const loop = median(figures.map(({ bare }) => bare));
  const middle = (of: (round: Round) => number): number => median(figures.map(of));
  const row = (title: string, rate: number): string[] => [
    title,
    inWords(rate),
    (rate / loop).toFixed(3),
  ];
  console.log(`\nevents a second of processor time; medians of ${rounds} seeds`);
  printTable(
    ["", "events/s", "of the bare loop"],
    [
      row(
        "calm, messages through the codec",
        middle(({ calm }) => calm.codec),
      ),
      row(
        "calm, messages by reference",
        middle(({ calm }) => calm.reference),
      ),
      row(
        "swarm, messages through the codec",
        middle(({ swarm }) => swarm.codec),
      ),
      row(
        "swarm, messages by reference",
        middle(({ swarm }) => swarm.reference),
      ),
      ["the bare event loop", inWords(loop), "1"],
    ],
  );
  const calmChecks = 100 * middle((round) => round.calmChecks);
  const swarmChecks = 100 * middle((round) => round.swarmChecks);
  const residentMb = Math.max(...figures.map((figure) => figure.residentMb));
  console.log();
  printTable(
    ["", "measured"],
    [
      measured("calm, checks at the end, % of the run", calmChecks),
      measured("swarm, checks at the end, % of the run", swarmChecks),
      measured("resident memory, MB", residentMb),
    ],
  );
}

const measured = (what: string, value: number): string[] => [what, inWords(value)];

const inWords = (value: number): string =>
  value.toLocaleString("en", { maximumFractionDigits: value < 100 ? 1 : 0 });

/** A batch as it was, and what a thousand such seeds would take. */
async function batch(seeds: number): Promise<void> {
  const played = await playSeeds(seeds, (SHORT_SECONDS - RECOVERY_SECONDS) * 1000);
  const each = played.virtualSeconds / seeds;
  console.log(
    `\n${seeds} seeds of swarm, ${each.toFixed(1)} virtual seconds each, ${played.workers} workers: ` +
      `${inWords(played.wallSeconds)} s,\nof which the workers had ${inWords(played.cpuSeconds)} s ` +
      `of a processor; ${inWords(played.events)} events\n`,
  );
  // On a busy machine the workers wait for others, which says nothing about them.
  const share = 1000 / seeds / played.workers;
  const thousand = played.cpuSeconds * share;
  printTable(
    ["", "measured"],
    [
      measured("1,000 such seeds, s", played.wallSeconds * (1000 / seeds)),
      measured("1,000 such seeds, s a core by processor time", thousand),
      measured("resident memory of a worker, MB", played.residentMb),
    ],
  );
}

/** Plays the rounds as a batch plays seeds: one after another in a process of its own. */
async function play(rounds: number): Promise<readonly Round[]> {
  const file = fileURLToPath(new URL("sim/rounds.js", import.meta.url));
  const child = fork(file, [String(rounds)], { execArgv: [...WORKER_FLAGS] });
  const figures: Round[] = [];
  child.on("message", (round: Round) => figures.push(round));
  const code = await new Promise((done) => child.on("close", done));
  if (code !== 0 || figures.length < rounds)
    throw new Error("the rounds were not played to the end");
  return figures;
}
