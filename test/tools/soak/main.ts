/**
 * `npm run check -- soak`: starts `run.ts` in namespaces of its own, and keeps its directory if it
 * fails.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { Option } from "commander";
import { commandLine, statusOf } from "../../../cli/common/command-line.ts";
import { whole } from "../../../cli/common/numbers.ts";
import { createTally } from "../../rig/runner/tally.ts";
import { ISOLATION_NEEDS, isolatedEnv, UNSHARE } from "../../rig/cluster/namespaces/isolate.ts";
import { soakWithoutRestarts } from "./uptime.ts";

interface Options {
  readonly minutes: number;
  readonly seed: string;
  readonly restarts: boolean;
  readonly leak: number;
}

/** In a shorter run, the warm-up of V8's compiler would count as a leak. */
const MIN_UPTIME_MINUTES = 40;
const RUN = fileURLToPath(new URL("run.js", import.meta.url));

const program = commandLine("npm run check -- soak")
  .description("Runs all features together on real processes under faults, and checks the results.")
  .option(
    "--minutes <n>",
    "length of the run, in rounds of about two minutes",
    whole(1, 10_080),
    60,
  )
  .addOption(
    new Option("--seed <text>", "draws faults and operations (times stay real)").default(
      String(Date.now()),
      "the time",
    ),
  )
  .option("--no-restarts", "inject no faults, and check that memory and descriptors stay level")
  .option(
    "--leak <MiB>",
    "with --no-restarts: plant a leak of this much a day in one store",
    whole(0, 100_000),
    0,
  )
  .action(soak);
const wrong = await statusOf(program.parseAsync());
if (wrong > 0) process.exitCode = wrong;

async function soak({ minutes, seed, restarts, leak }: Options): Promise<void> {
  const tally = createTally();
  if (!restarts) {
    if (minutes < MIN_UPTIME_MINUTES)
      program.error(`error: --no-restarts needs at least ${MIN_UPTIME_MINUTES} minutes`);
    await soakWithoutRestarts(minutes, leak, tally);
    return tally.end();
  }
  if (leak > 0) program.error("error: --leak needs --no-restarts");
  const env = isolatedEnv();
  if (env === undefined) {
    tally.skipped("soak", ISOLATION_NEEDS);
    return tally.end();
  }
  const directory = mkdtempSync(join(tmpdir(), "rutile-soak-"));
  console.log(`# seed ${seed}, ${minutes} min, in ${directory}`);
  const args = [...UNSHARE, process.execPath, RUN, directory, seed, String(minutes)];
  const child = spawn("unshare", args, { env, stdio: "inherit" });
  for (const name of ["SIGINT", "SIGTERM"] as const) process.on(name, () => child.kill("SIGKILL"));
  const [status, signal] = (await once(child, "exit")) as [number | null, string | null];
  if (status === 0) return rmSync(directory, { recursive: true });
  process.exitCode = 1;
  // With status 1, the run has printed its counts.
  if (status === 1) return;
  tally.failed("the run ends", `${signal ?? status}; logs and data are kept in ${directory}`);
  tally.end();
}
