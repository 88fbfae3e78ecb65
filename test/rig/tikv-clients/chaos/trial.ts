/** One client works on its own keys, in one mode, until it has recovered from one fault. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Acted } from "../../../../chaos/faults/injector.ts";
import type { Kind } from "../../../../chaos/faults/kinds.ts";
import type { Auditor } from "./audit.ts";
import { unresolvedLock } from "./defects.ts";
import { describeCall, type History, type Verdict, type Workload } from "./history.ts";
import type { Call, Program } from "./program.ts";

/** The fault that trials wait for. Mutable. */
export interface Round {
  /** Undefined for trials without a fault of their own. */
  readonly kind: Kind | undefined;
  acted?: Acted;
  /** A call that begins after this time shows that the client has recovered. */
  endMs: number;
}

const PAUSE_MS = 200;
/** Locks live for 20 s, and a later fault can leave new ones. */
const PATIENCE_MS = 120_000;

export class Trial {
  readonly program: Program;
  readonly round: Round;
  readonly history: History;
  /** While true, the requests for its keys may be those of Rutile's client. */
  isAudited = false;
  readonly #workload: Workload;
  readonly #auditor: Auditor;
  readonly #verdict: Verdict = { problems: [], defects: new Set() };
  #writes = 0;

  constructor(
    program: Program,
    round: Round,
    history: History,
    workload: Workload,
    auditor: Auditor,
  ) {
    this.program = program;
    this.round = round;
    this.history = history;
    this.#workload = workload;
    this.#auditor = auditor;
  }

  async run(): Promise<void> {
    const startMs = performance.now();
    const awaitsFault = (): boolean => this.round.kind !== undefined && !this.round.acted;
    const limitMs = (): number =>
      Math.max(startMs, awaitsFault() ? 0 : this.round.endMs) + PATIENCE_MS;
    const work = async (): Promise<void> => {
      let hasWritten = false;
      while (performance.now() < limitMs() && this.program.ending === undefined) {
        const number = this.#writes++;
        const write = await this.#call(this.#workload.write(this.history, number));
        hasWritten ||= write.outcome === "ok" && write.fromMs > this.round.endMs;
        const read = await this.#call(this.#read(number + this.history.id));
        if (hasWritten && read.outcome === "ok") return;
        await sleep(PAUSE_MS * (write.outcome === "ok" ? 1 : 4) * (0.5 + Math.random()));
      }
      const problem =
        this.round.endMs < Infinity ? "the client has not recovered" : "no fault has acted";
      this.#verdict.problems.push(this.program.ending ?? problem);
    };
    await Promise.all(Array.from({ length: this.#workload.writers }, work));
  }

  /** Reads all keys back, with the same client and with Rutile's. */
  async judge(): Promise<Verdict> {
    const keys = this.#workload.keys(this.history);
    const { problems, defects } = this.#verdict;
    if (keys.length === 0) return this.#verdict;
    for (const limitMs = performance.now() + PATIENCE_MS; problems.length === 0;) {
      const read = await this.#call(["batch-get", ...keys]);
      if (read.outcome === "ok") break;
      if (performance.now() > limitMs) problems.push(`no read back: ${describeCall(read)}`);
      await sleep(PAUSE_MS);
    }
    const found = this.#workload.judge(this.history, await this.#auditor.read(keys));
    return {
      problems: [...problems, ...found.problems],
      defects: new Set([...defects, ...found.defects]),
    };
  }

  #read(number: number): readonly string[] {
    const keys = this.#workload.keys(this.history);
    const { id } = this.history;
    const scan = ["scan", `a/${id}/`, `a/${id}0`];
    return [["get", keys.at(-1)!], ["batch-get", ...keys], scan][number % 3]!;
  }

  async #call(words: readonly string[]): Promise<Call> {
    const call = await this.program.call(words);
    this.history.calls.push(call);
    const defect = unresolvedLock(this.history, call);
    if (defect !== undefined && !this.isAudited) {
      this.#verdict.defects.add(defect);
      this.isAudited = true;
      const locks = call.text.includes("PessimisticLockError");
      await this.#auditor.read(this.#workload.keys(this.history), locks).catch(() => undefined);
      this.isAudited = false;
    }
    return call;
  }
}
