/**
 * Runs one store in this process, on a heap that fits its memory limit. V8 sizes a heap when its
 * thread starts, so the store runs on a worker thread, unless flags of Node have fixed the sizes.
 * The main thread only relays signals, the parent process's channel and the exit status.
 */
import { randomInt } from "node:crypto";
import { getHeapStatistics } from "node:v8";
import { Worker, type ResourceLimits } from "node:worker_threads";
import { currentHeap, heapShortage, memoryShares, storeHeap } from "../../runtime/memory.ts";
import { tikvSettings } from "../../server/config/tikv.ts";
import { describeError } from "../../runtime/log.ts";
import { printError } from "../../runtime/nonblocking.ts";
import { mayAddStores } from "../../server/supervisor/layout.ts";
import type { StoreLaunch } from "../../server/supervisor/store-process.ts";
import { FAILED_STATUS, refuseUsage, serve } from "../common/serve.ts";
import { limitGarbage } from "../common/v8-flags.ts";

/** An event of `process` and its argument. */
export type RelayedEvent = readonly [name: string, argument: unknown];

export async function launchStore(launch: StoreLaunch): Promise<void> {
  const limits = storeHeap(memoryShares(launch.file).limit, currentHeap());
  return limits === undefined ? serveStore(launch) : serveOnThread(launch, limits);
}

/** Runs the store on the calling thread. */
export async function serveStore({ flags, file, ignored, storeIndex }: StoreLaunch): Promise<void> {
  const made = tikvSettings(flags, file, randomInt(2 ** 32));
  if (!made.ok) return refuseUsage(made.detail);
  const { startTikvServer } = await import("../../server/node/tikv-server.ts");
  return serve("the store", { ...made.settings, storeIndex }, ignored, (logger, failed) => {
    const { limit, cache } = memoryShares(file);
    logger.log("info", "memory limits", {
      memory_usage_limit: limit,
      block_cache: cache,
      heap_limit: getHeapStatistics().heap_size_limit,
    });
    const shortage = heapShortage(file);
    if (shortage !== undefined)
      logger.log(
        "warn",
        "memory-usage-limit exceeds the heap: the store may run out of memory",
        shortage,
      );
    limitGarbage(limit);
    const settings = {
      ...made.settings,
      mayAddStores: mayAddStores(file, flags.storesInNode ?? 1),
    };
    return startTikvServer(settings, logger, failed);
  });
}

function serveOnThread(launch: StoreLaunch, resourceLimits: ResourceLimits): void {
  const worker = new Worker(new URL("./store-thread.js", import.meta.url), {
    name: "rutile-store",
    workerData: launch,
    resourceLimits,
    trackUnmanagedFds: false,
  });
  const relay = (name: string): void =>
    void process.on(name, (argument: unknown) =>
      worker.postMessage([name, argument] satisfies RelayedEvent),
    );
  relay("SIGHUP");
  worker.on("message", (message: unknown) => {
    // Until the store listens it has nothing to finish, and a signal ends the process.
    if (message === "listening") ["SIGTERM", "SIGINT", "disconnect", "message"].forEach(relay);
    process.send?.(message);
  });
  worker.on("error", (error) => {
    printError(`error: ${describeError(error)}\n`);
    process.exit(FAILED_STATUS);
  });
  worker.on("exit", (status) => process.exit(status));
}
