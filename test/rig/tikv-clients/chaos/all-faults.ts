/** TiKV's clients under the faults of `rutile chaos`. */
import type { Acted } from "../../../../chaos/faults/injector.ts";
import { describeStart } from "../../../../chaos/report.ts";
import { FAULT_NAMES, KINDS } from "../../../../chaos/faults/kinds.ts";
import type { RealClient } from "../real-client.ts";
import { tally } from "../../../harness.ts";
import { SEED } from "../../runner/seed.ts";
import { describeCall, type Verdict } from "./history.ts";
import { applies, Run } from "./run.ts";
import type { Trial } from "./trial.ts";

const MAX_EXPLAINED = 3;
const LAST_CALLS = 12;

export interface FaultPlan {
  readonly clients: readonly RealClient[];
  /** Names of kinds, as `rutile chaos --faults` takes them. */
  readonly faults: string;
  /** Tries each kind in one mode, and stops nodes once for all clients. */
  readonly isShort: boolean;
}

/** Raw and transactional keys do not mix, so each sort has a cluster of its own. */
export async function checkUnderFaults(
  sort: "raw" | "transactions",
  { clients, faults, isShort }: FaultPlan,
): Promise<void> {
  const named = faults.split(",").map((name) => FAULT_NAMES.get(name));
  if (named.includes(undefined))
    throw new Error(`the faults must be among ${[...FAULT_NAMES.keys()].join()}`);
  const kinds = KINDS.filter((kind) => named.flat().includes(kind));
  if (clients.length === 0) return;
  const isRaw = sort === "raw";
  const startMs = performance.now();
  const onActed = process.env["TEST_VERBOSE"]
    ? (acted: Acted) => console.log(`# ${describeStart(acted)}`)
    : undefined;
  const run = new Run({ onActed, clients, isRaw, kinds, seed: String(SEED), isShort });
  try {
    await run.inject();
    const verdicts = new Map<Trial, Verdict>();
    for (const trial of run.trials) verdicts.set(trial, await trial.judge());
    for (const client of clients) {
      const own = [...verdicts].filter(([{ program }]) => program.client === client);
      const modes = isRaw ? client.rawModes : client.commitModes;
      const applied = kinds.filter((kind) =>
        modes.some((mode) => applies(kind, client, mode, isRaw)),
      );
      for (const kind of [...applied, undefined]) {
        const title = `${client.name}, ${sort}: ${kind ?? "after all faults"}`;
        report(
          title,
          own.filter(([{ round }]) => round.kind === kind),
        );
      }
    }
    const calls = run.trials.flatMap(({ history }) => history.calls);
    const errors = calls.filter(({ outcome }) => outcome !== "ok").length;
    const injected = new Set(run.trials.flatMap(({ round }) => round.acted ?? [])).size;
    const seconds = Math.round((performance.now() - startMs) / 1000);
    console.log(
      `# ${sort}: ${injected} faults, ${calls.length} calls, ${errors} errors, ${seconds} s`,
    );
  } catch (error) {
    tally.failed(sort, error);
  } finally {
    await run.close();
  }
}

function report(title: string, trials: readonly (readonly [Trial, Verdict])[]): void {
  const failed = trials.filter(([, { problems }]) => problems.length > 0);
  const defects = new Set(trials.flatMap(([, verdict]) => [...verdict.defects]));
  const note = [...defects].map((defect) => ` (known defect: ${defect})`).join("");
  if (trials.length === 0) tally.failed(title, "no trial has run");
  else if (failed.length === 0) tally.passed(`${title}${note}`);
  else tally.failed(title, failed.slice(0, MAX_EXPLAINED).flatMap(explain).join("\n"));
}

function explain([{ history, round }, { problems }]: readonly [Trial, Verdict]): readonly string[] {
  const { acted } = round;
  const fault = acted ? `at ${acted.request}: ${acted.effect()}` : "no fault";
  const lines = [...new Set(problems), ...history.calls.slice(-LAST_CALLS).map(describeCall)];
  return [`${history.mode}, seed ${SEED}, ${fault}`, ...lines.map((line) => `  ${line}`)];
}
