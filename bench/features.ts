/**
 * Every feature through every interface, beside its peer and the last release. For each mode, shape
 * of rows and group of steps, the three systems get new databases, and take turns at each step.
 */
import { tmpdir } from "node:os";
import { basename } from "node:path";
import type { Command } from "commander";
import { whole } from "../cli/common/numbers.ts";
import { etcdVersion } from "./features/etcd-servers.ts";
import { type Group, GROUPS, planOf } from "./features/groups.ts";
import { type ShapeName, SHAPES } from "./features/orders.ts";
import { Results, type Role } from "./features/report.ts";
import { peerSystem, rutileSystem, type System } from "./features/servers.ts";
import { type Sample, type Side, startSide } from "./features/side.ts";
import { CLUSTERS, type Mode, MODES } from "./features/step.ts";
import { progress, rounded } from "./measure.ts";
import { againstOption, checkoutOf, type Declare, listOption } from "./options.ts";
import { ROOT } from "./released.ts";
import { hasPostgres } from "./features/postgres-server.ts";

interface Options {
  readonly modes: readonly Mode[];
  readonly steps: readonly string[];
  readonly shapes: readonly ShapeName[];
  readonly rows: number;
  readonly rounds: number;
  readonly ms: number;
  readonly seed: number;
  readonly against: string | false;
  readonly postgres: string;
  readonly etcd: string;
  readonly directory: string;
}

interface Comparison {
  readonly group: Group;
  readonly mode: Mode;
  readonly shape: ShapeName;
  readonly steps: readonly string[];
}

const STEPS = Object.values(GROUPS).flatMap((steps) => Object.keys(steps));

export const declare: Declare = (program) =>
  program
    .command("features")
    .description("every feature beside SQLite, PostgreSQL or etcd, and the last release (Linux)")
    .addOption(listOption("--modes", MODES))
    .addOption(listOption("--steps", STEPS))
    .addOption(listOption("--shapes", Object.keys(SHAPES)))
    .option("--rows <n>", "small rows; the large ones are a tenth as many", whole(1000), 50_000)
    .option("--rounds <n>", "runs of all steps, of which the median counts", whole(1), 3)
    .option("--ms <n>", "length of a repeated step, and of its warm-up", whole(1), 1000)
    .option("--seed <n>", "of the rows and the calls", whole(0), 1)
    .addOption(againstOption())
    .option("--no-against", "measure no other build")
    .option("--postgres <dir>", "the folder of PostgreSQL's programs", "/usr/bin")
    .option("--etcd <path>", "etcd's binary", "etcd")
    .option("--directory <dir>", "where the databases are while it runs", tmpdir())
    .action(run);

async function run(options: Options, command: Command): Promise<void> {
  const comparisons = comparisonsOf(options);
  if (comparisons.length === 0) command.error("error: these modes have none of these steps");
  const programs = { postgres: options.postgres, etcd: options.etcd };
  const needsPostgres = comparisons.some(
    ({ group, mode }) => group === "table" && CLUSTERS.includes(mode),
  );
  if (needsPostgres && !hasPostgres(programs.postgres))
    command.error(
      "error: a cluster's peer is PostgreSQL: name the folder of initdb with --postgres",
    );
  if (comparisons.some(({ group }) => group === "keys") && !(await etcdVersion(programs.etcd)))
    command.error("error: raw calls and watches need etcd: name its binary with --etcd");
  const checkout = options.against && checkoutOf(options.against, command);
  const against = options.against ? basename(options.against) : undefined;
  const results = new Results();
  // An interrupted run prints what it has.
  process.on("exit", () => console.log(`${results.text(against)}\n`));
  const all = Array.from({ length: options.rounds }, () => comparisons).flat();
  for (const [i, comparison] of all.entries()) {
    const { group, mode, shape } = comparison;
    progress(`${i + 1} of ${all.length}: ${mode}, ${group}, ${shape} rows`);
    const systems = new Map<Role, System>([["ours", rutileSystem("this build", ROOT, mode)]]);
    systems.set("peer", peerSystem(group, mode, programs));
    if (checkout) systems.set("other", rutileSystem(against!, checkout, mode));
    await compare(comparison, systems, results, options);
  }
}

/** The small rows of all modes come first. Starts have no rows. */
const comparisonsOf = ({ modes, shapes, steps }: Options): Comparison[] =>
  shapes
    .flatMap((shape, i) =>
      modes
        .filter((mode) => mode !== "starts" || i === 0)
        .flatMap((mode) =>
          (Object.keys(GROUPS) as Group[]).map((group) => ({
            group,
            mode,
            shape,
            steps: planOf(group, mode, steps),
          })),
        ),
    )
    .filter((comparison) => comparison.steps.length > 0);

async function compare(
  { group, mode, shape: shapeName, steps }: Comparison,
  systems: ReadonlyMap<Role, System>,
  results: Results,
  { seed, ms, directory, rows: smallRows }: Options,
): Promise<void> {
  const shape = SHAPES[shapeName];
  const rows = Math.round(smallRows * shape.share);
  const site = { group, inputs: { seed, shape, rows, ms }, parent: directory };
  const cleanups: (() => unknown)[] = [];
  const sides = new Map<Role, Side>();
  const peer = systems.get("peer")!.name;
  try {
    for (const [role, system] of systems)
      sides.set(role, await startSide(system, { ...site, cleanups }));
    for (const [i, step] of steps.entries()) {
      const { title } = GROUPS[group][step]!;
      const subject = { title, mode, shape: group === "starts" ? "" : shapeName, peer };
      const figures: string[] = [];
      // A step may pay for the disk writes of the one before, so the order alternates.
      for (const [role, side] of i % 2 === 0 ? [...sides] : [...sides].reverse()) {
        const { name } = systems.get(role)!;
        try {
          const sample = await side.run(step);
          if (sample === undefined) continue;
          results.add(subject, role, sample);
          figures.push(`${name} ${describe(sample)}`);
        } catch (error) {
          figures.push(`${name} FAILED, and its further steps are left out: ${String(error)}`);
          sides.delete(role);
          process.exitCode = 1;
        }
      }
      progress(`  ${title}: ${figures.join("; ")}`);
    }
  } finally {
    for (const cleanup of cleanups.reverse()) await cleanup();
  }
}

const describe = (sample: Sample): string =>
  "p99Ms" in sample ? `p99 ${rounded(sample.p99Ms)} ms` : `${rounded(sample.cpuUs)} µs`;
