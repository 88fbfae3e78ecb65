/** The thread on which a store's compactions and extractions run. */
import { getPriority, setPriority } from "node:os";
import { parentPort, workerData } from "node:worker_threads";
import { runStoreJob } from "../../engine/store/disk/jobs.ts";
import type { PinnedDirectory } from "../files/directory.ts";
import { serveJobs } from "./thread.ts";
import { HAS_THREAD_PRIORITIES } from "../system.ts";

/** On a busy core, jobs get a third of the time that a thread with requests gets. */
const NICENESS = 5;
const MAX_NICENESS = 19;

function lowerPriority(): void {
  try {
    setPriority(Math.min(getPriority() + NICENESS, MAX_NICENESS));
  } catch (error) {
    process.emitWarning(
      `compactions run at the priority of requests; allow the system call setpriority to lower it: ${String(error)}`,
    );
  }
}

if (parentPort !== null) {
  if (HAS_THREAD_PRIORITIES) lowerPriority();
  serveJobs(parentPort, workerData as PinnedDirectory, runStoreJob);
}
