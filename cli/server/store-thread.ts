/** The entry point of a store's own thread; see `store-launch.ts`. */
import type { EventEmitter } from "node:events";
import { parentPort, workerData } from "node:worker_threads";
import type { StoreLaunch } from "../../server/supervisor/store-process.ts";
import { serveStore, type RelayedEvent } from "./store-launch.ts";

parentPort?.on("message", ([name, argument]: RelayedEvent) =>
  (process as EventEmitter).emit(name, argument),
);
await serveStore(workerData as StoreLaunch);
