/**
 * A node of the playground as a process of its own. It is in a process group of its own, so that a
 * Ctrl-C in the terminal reaches the playground alone, and has a channel to the playground, so that
 * it ends when the playground is gone, however that came.
 */
import { spawn } from "node:child_process";
import { fileURLToPath } from "node:url";
import { askToStop } from "../runtime/system.ts";

const CLI = fileURLToPath(new URL("../cli/main.js", import.meta.url));
/** A node that takes longer to stop is ended. */
const STOP_WITHIN_MS = 8000;

export interface NodeProcess {
  readonly name: string;
  /** Also the id of its process group. Undefined if it could not be started. */
  readonly pid: number | undefined;
  /** Whether it has taken its ports. Whoever else answers there is not it. */
  listening(): boolean;
  /** Set once it has ended; how it did, to be printed after its name. */
  ended(): string | undefined;
  /** False where it had to be killed, or failed. */
  stop(): Promise<boolean>;
  /** Resolves when it has ended. */
  kill(): Promise<unknown>;
  setPaused(isPaused: boolean): void;
}

export function startNode(
  name: string,
  args: readonly string[],
  onEnd: (node: NodeProcess) => void,
  script: string = CLI,
): NodeProcess {
  const child = spawn(process.execPath, [script, ...args], {
    detached: true,
    stdio: ["ignore", "ignore", "pipe", "ipc"],
  });
  let said = "";
  let end: { readonly sentence: string; readonly clean: boolean } | undefined;
  child.stderr
    ?.setEncoding("utf8")
    .on("data", (text: string) => (said = (said + text).slice(-2000)));
  let listening = false;
  child.once("message", () => (listening = true));
  const closed = new Promise<boolean>((resolve) => {
    child.once("close", (status, signal) => {
      const detail = said.trim().replace(/^error: /, "");
      const how =
        typeof signal === "string" ? `was killed by ${signal}` : `exited with status ${status}`;
      const sentence = detail === "" ? how : `${how}: ${detail}`;
      // Before it listens a node has nothing to finish, and the signal ends it.
      const clean = status === 0 || (signal === "SIGTERM" && !listening);
      end = { sentence, clean };
      onEnd(node);
      resolve(clean);
    });
  });
  const node: NodeProcess = {
    name,
    pid: child.pid,
    kill() {
      child.kill("SIGKILL");
      return closed;
    },
    setPaused: (isPaused) => void child.kill(isPaused ? "SIGSTOP" : "SIGCONT"),
    listening: () => listening,
    ended: () => end?.sentence,
    async stop() {
      if (end !== undefined) return end.clean;
      askToStop(child, listening);
      const timer = setTimeout(() => child.kill("SIGKILL"), STOP_WITHIN_MS);
      const clean = await closed;
      clearTimeout(timer);
      return clean;
    },
  };
  return node;
}
