/**
 * Runs `tidb-server` for the playground: `tidb-supervisor DIRECTORY BINARY ARGUMENT...`. Like a
 * node, it reports when it has started, and ends when its channel to the playground closes.
 */
import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { ignoreDebugSignal } from "../runtime/debug-signal.ts";

/** Less than the playground waits for a node. TiDB keeps no data of its own. */
const STOP_WITHIN_MS = 6000;

const [cwd, binary = "", ...args] = process.argv.slice(2);
// TiDB prints the cause of an early end, such as a bad setting, on its standard output.
const tidb = spawn(binary, args, { cwd, stdio: ["ignore", 2, 2] });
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
  const log = existsSync(`${cwd}.log`) ? `; see ${cwd}.log` : "";
  fail(`${binary} ended with ${signal ?? `status ${status}`}${log}`);
});
