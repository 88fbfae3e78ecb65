/** The thread of an embedded store's compactions. It leaves its buffers to V8's collector. */
import { parentPort, workerData } from "node:worker_threads";
import { runStoreJob } from "../engine/store/disk/jobs.ts";
import type { PinnedDirectory } from "../runtime/files/directory.ts";
import { serveJobs } from "../runtime/jobs/thread.ts";

if (parentPort !== null)
  serveJobs(parentPort, workerData as PinnedDirectory, runStoreJob, () => undefined);
