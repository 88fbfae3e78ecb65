/**
 * The soak, as the first process of its namespaces. Arguments: a directory, the seed and the
 * minutes. It runs whole rounds, at least one, and stops after the first that fails.
 */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { createTally } from "../../rig/runner/tally.ts";
import { HOSTS } from "../../rig/cluster/partitions/cluster.ts";
import { startSeaweed, weedProgram } from "../../rig/cluster/seaweed.ts";
import { cleanUp } from "../../harness.ts";
import { SoakCluster } from "./cluster.ts";
import { LogBackup } from "./log-backup.ts";
import { Recorder } from "./record.ts";
import { Rounds } from "./rounds.ts";

const FAULTS_MS = 100_000;
const CLOCK_TICKS_PER_SECOND = 100;

const [directory = "", seed = "", minutes = ""] = process.argv.slice(2);
process.env["TMPDIR"] = directory;
const [tally, recorder] = [createTally(), new Recorder(seed)];
process.on("uncaughtException", (error) => {
  tally.failed("the run reaches its end", new Error(error.stack, { cause: error.cause }));
  end(false);
});

if (weedProgram() === undefined) {
  tally.skipped("soak", "needs SeaweedFS: put weed on the PATH, or its path into SEAWEEDFS");
  end(true);
}
const cluster = await SoakCluster.prepare(directory);
const [s3] = await Promise.all([startSeaweed(), cluster.start()]);
const rounds = new Rounds(cluster, new LogBackup(cluster, s3, recorder), recorder);
const endMs = performance.now() + Number(minutes) * 60_000;
for (let round = 1; round === 1 || performance.now() + FAULTS_MS / 2 < endMs; round++) {
  recorder.note(`round ${round}; ${usage()}; ${diskUsage()}`);
  if (!(await rounds.run(round, Math.min(FAULTS_MS, Number(minutes) * 50_000), tally))) end(false);
  recorder.count("rounds");
}
await cleanUp();
end(true);

function end(hasPassed: boolean): never {
  for (const line of recorder.summary()) console.log(`# ${line}`);
  console.log(`# ${usage()}`);
  if (!hasPassed) console.log(`# seed ${seed}; logs and data are kept in ${directory}`);
  tally.end();
  process.exit();
}

/**
 * Describes the CPU time and memory of all processes in the namespace. The time includes those that
 * have ended.
 */
function usage(): string {
  let [ticks, residentKiB] = [0, 0];
  for (const pid of readdirSync("/proc").filter((name) => /^\d+$/.test(name))) {
    try {
      const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ").at(-1)!.split(" ");
      ticks += fields.slice(11, 15).reduce((sum, field) => sum + Number(field), 0);
      residentKiB += Number(
        /VmRSS:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1] ?? 0,
      );
    } catch {
      // The process has just ended.
    }
  }
  const [seconds, cpu] = [performance.now() / 1000, ticks / CLOCK_TICKS_PER_SECOND];
  return `${seconds.toFixed(0)} s so far, ${cpu.toFixed(0)} s of CPU, ${residentKiB >> 10} MiB resident`;
}

/** Describes the size of the nodes' data directories. A node may delete a file at any time. */
function diskUsage(): string {
  const paths = HOSTS.flatMap((host) => {
    const names = readdirSync(join(directory, host), { recursive: true, encoding: "utf8" });
    return names.map((name) => join(directory, host, name));
  });
  const files = paths.map((path) => statSync(path, { throwIfNoEntry: false }));
  const sizes = files.flatMap((file) => (file?.isFile() === true ? [file.size] : []));
  const bytes = sizes.reduce((sum, size) => sum + size, 0);
  return `the nodes have ${sizes.length} files of ${(bytes / 2 ** 20).toFixed(0)} MiB`;
}
