/**
 * A process with one object of one of TiKV's clients. It makes a call for each line of its input,
 * concurrently, so that the workloads and their checks are written once for all languages.
 *
 *     NUMBER get KEY | batch-get KEY... | scan START END
 *     NUMBER put VALUE KEY | batch-put VALUE KEY... | delete KEY | swap VALUE KEY [EXPECTED]
 *     NUMBER delete-range START END       only in Go
 *     NUMBER append MODE SUFFIX KEY...    one transaction that appends to the value of each key
 *
 * In the mode `blind`, which Rust and Python have, `append` sets the keys without reading them.
 * Their scans, and Java's scan of a snapshot, may lack END. Rust and Python also have these calls,
 * of which `then` continues the transaction of the latest `begin`:
 *
 *     NUMBER begin MODE | then get KEY | then put VALUE KEY | then commit | then rollback
 *     NUMBER then insert VALUE KEY | then delete KEY              only in Rust
 *     NUMBER scan-reverse START [END] | cleanup-locks START END   only in Rust
 *
 * It answers `NUMBER ok KEY=VALUE...` with what it has read, `NUMBER failed ERROR` if a transaction
 * certainly has no effect, and `NUMBER unknown ERROR` after any other error. A swap that is refused
 * answers with what it has found. `0 ok` says that the client has connected.
 */
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import type { RealClient } from "../real-client.ts";

export interface Call {
  readonly words: readonly string[];
  readonly fromMs: number;
  readonly toMs: number;
  readonly outcome: "ok" | "failed" | "unknown";
  /** The error, or the pairs. */
  readonly text: string;
  readonly pairs: ReadonlyMap<string, string>;
}

/** A call that takes longer counts as one with an unknown outcome. */
const CALL_MS = 60_000;
const PATIENT_CALL_MS = 150_000;

export class Program {
  readonly client: RealClient;
  /** Set when the process has ended, with the end of its error output. */
  ending: string | undefined;
  readonly connected: Promise<Call>;
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #pending = new Map<string, (answer: readonly string[]) => void>();
  readonly #callMs: number;
  #count = 0;

  /** With `isPatient`, a call lasts until its client gives up. */
  constructor(client: RealClient, isRaw: boolean, pd: string, isPatient = false) {
    this.client = client;
    this.#callMs = isPatient ? PATIENT_CALL_MS : CALL_MS;
    const env = { ...process.env, ...(isPatient && { NO_CALL_TIMEOUT: "1" }) };
    const subcommand = isRaw ? "raw-calls" : "transaction-calls";
    this.#child = spawn(client.file, [...client.args, subcommand, "--pd", pd], { env });
    let errors = "";
    this.#child.stdin.on("error", () => undefined);
    this.#child.stderr.on("data", (chunk) => (errors = `${errors}${chunk}`.slice(-2000)));
    this.#child.on("close", (status, signal) => {
      this.ending = `its process ended with ${signal ?? status}: ${errors}`;
      for (const answer of this.#pending.values()) answer(["unknown", "the process ended"]);
    });
    createInterface(this.#child.stdout).on("line", (line) => {
      const [number, ...answer] = line.split(" ");
      this.#pending.get(number!)?.(answer);
    });
    this.connected = this.#answer(["connect"]);
  }

  call(words: readonly string[]): Promise<Call> {
    this.#child.stdin.write(`${this.#count} ${words.join(" ")}\n`);
    return this.#answer(words);
  }

  end(): void {
    this.#child.kill("SIGKILL");
  }

  #answer(words: readonly string[]): Promise<Call> {
    const number = String(this.#count++);
    const fromMs = performance.now();
    return new Promise((resolve) => {
      const answer = ([word, ...rest]: readonly string[]): void => {
        clearTimeout(timer);
        this.#pending.delete(number);
        const outcome = word as Call["outcome"];
        const pairs = new Map(
          outcome === "ok" ? rest.map((pair) => pair.split("=") as [string, string]) : [],
        );
        resolve({ words, fromMs, toMs: performance.now(), outcome, text: rest.join(" "), pairs });
      };
      const timer = setTimeout(() => answer(["unknown", "no answer"]), this.#callMs).unref();
      this.#pending.set(number, answer);
    });
  }
}
