/**
 * Runs `tidb-server` for the playground: `tidb-supervisor DIRECTORY BINARY ARGUMENT...`. Like a
 * node, it reports when it has started, and ends when its channel to the playground closes.
 */
import { spawn } from "node:child_process";
import { ignoreDebugSignal } from "../runtime/debug-signal.ts";

/** Less than the playground waits for a node. TiDB keeps no data of its own. */
const STOP_WITHIN_MS = 6000;

const [cwd, binary = "", ...args] = process.argv.slice(2);
const tidb = spawn(binary, args, { cwd, stdio: ["ignore", "ignore", "inherit"] });
let stopping = false;

function stop(): void {
  stopping = true;
  tidb.kill("SIGTERM");
  setTimeout(() => tidb.kill("SIGKILL"), STOP_WITHIN_MS);
}

function fail(message: string): void {
  process.stderr.write(message, () => process.exit(1));
}

ignoreDebugSignal();
// The only message is that of `askToStop`.
process.on("SIGTERM", stop).on("message", stop).once("disconnect", stop);
tidb.once("spawn", () => process.send?.("started"));
tidb.once("error", (error) => fail(error.message));
tidb.once("exit", (status, signal) => {
  if (stopping) process.exit(0);
  fail(`${binary} ended with ${signal ?? `status ${status}`}; see ${cwd}.log`);
});
