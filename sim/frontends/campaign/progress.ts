/**
 * How far a campaign has come: a line that is written over on a terminal, a line now and then
 * elsewhere. A failure is told when its signature is met for the first time.
 */
import type { Host } from "../batch/host.ts";
import { clearLine, failureText } from "../batch/progress.ts";
import { formatNumber } from "../batch/table.ts";
import { signatureOf } from "../shrink/signature.ts";
import { durationText, kindsText } from "./duration.ts";
import type { Run } from "./journal.ts";
import type { Ledger } from "./ledger.ts";
import { runNameIn, type Plan } from "./plan.ts";
import type { EarlyRuns, Weights } from "./turns.ts";

export interface Progress {
  /** Time goes by. */
  tick(): void;
  /** A run was counted. */
  ran(run: Pick<Run, "scenario" | "seed" | "failure">): void;
  /** A run went otherwise when it was repeated. */
  differed(text: string): void;
}

/** Between two lines where nothing can be written over. */
const LINE_MS = 30_000;

export function progressOf(host: Host, command: Campaign, ledger: Ledger): Progress {
  const { seconds, plan } = command;
  const startMs = host.elapsedMs();
  const before = { seconds: ledger.spentSeconds, runs: ledger.runs };
  const known = new Set(ledger.failures.keys());
  let toldMs = startMs;
  const tell = (text: string): void => {
    clearLine(host);
    host.write(text);
  };
  const state = (): string => {
    const session = (host.elapsedMs() - startMs) / 1000;
    const rate = (ledger.runs - before.runs) / Math.max(0.001, session);
    const of = seconds === Infinity ? "" : ` of ${durationText(seconds)}`;
    const kinds = ledger.failures.size === 0 ? "" : ` of ${kindsText(ledger.failures.size)}`;
    return (
      `${durationText(before.seconds + session)}${of}, ${formatNumber(ledger.runs)} runs, ` +
      `${rate.toFixed(1)} runs/s, ${formatNumber(ledger.failed)} failed${kinds}`
    );
  };
  return {
    tick() {
      if (host.isTerminal) host.showProgress(state());
      else if (host.elapsedMs() - toldMs >= LINE_MS) {
        toldMs = host.elapsedMs();
        host.write(`${state()}\n`);
      }
    },
    ran({ scenario, seed, failure }) {
      const signature = failure === undefined ? undefined : signatureOf(failure);
      if (failure === undefined || signature === undefined || known.has(signature)) return;
      known.add(signature);
      tell(failureText(runNameIn(plan, { scenario, seed }), failure));
    },
    differed: tell,
  };
}

export interface Campaign {
  readonly plan: Plan;
  readonly weights: Weights;
  readonly early: EarlyRuns;
  /** The fraction of the time, up to 1, that goes to the first runs of the other scenarios. */
  readonly reserve: number;
  /** Where it keeps what it has done. */
  readonly directory: string;
  /** What all its sessions may take together; Infinity where only the seeds end it. */
  readonly seconds: number;
  readonly jobs: number;
}
