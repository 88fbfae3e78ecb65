/** Lets the command `rutile sim --seconds N` choose the runs of a hunt, on a clock of CPU time. */
import { setImmediate as drain } from "node:timers/promises";
import { NAMED_SCENARIOS } from "../../../scenarios/index.ts";
import { type CampaignFiles, type Host, lostJob } from "../../../sim/frontends/commands.ts";
import { main } from "../../../cli/sim/commands.ts";
import { NO_CAMPAIGNS } from "../../rig/sim/campaign/machine.ts";
import type { Run } from "./worker.ts";

export interface Budget {
  readonly seconds: number;
  readonly firstSeed: number;
  /** If there are none, the command chooses. */
  readonly scenarios: readonly string[];
  readonly jobs: number;
}

export interface Hunter {
  /** The CPU time that has been charged. */
  readonly spentSeconds: number;
  /** Whether any bug is left. */
  readonly isOver: boolean;
  /** Resolves with the CPU time that a user's run would have taken. */
  visit(run: Run): Promise<number>;
}

const nothing = (): undefined => undefined;
const NO_FILES: CampaignFiles = {
  lines: [],
  append: nothing,
  sync: nothing,
  write: nothing,
  close: nothing,
};

export async function runCommand(budget: Budget, hunter: Hunter): Promise<void> {
  const { seconds, firstSeed, scenarios: names, jobs } = budget;
  const unknown = names.find((name) => !NAMED_SCENARIOS.some((one) => one.name === name));
  if (unknown !== undefined) throw new Error(`there is no scenario ${unknown}`);
  const named = NAMED_SCENARIOS.filter(({ name }) => names.includes(name));
  const known =
    names.length === 0 ? NAMED_SCENARIOS : named.map((one) => ({ ...one, runsOnlyByName: false }));
  const argv = ["--seconds", `${seconds}`, "--seeds", `${firstSeed}..`, "--jobs", `${jobs}`];
  let problem = "";
  const status = await new Promise((resolve, reject) => {
    const host: Partial<Host> = {
      write: nothing,
      writeError: (text) => void (problem += text),
      elapsedMs: () => 1000 * (hunter.isOver ? seconds : hunter.spentSeconds),
      drain,
      campaigns: { ...NO_CAMPAIGNS, open: () => ({ ok: true, files: NO_FILES }) },
      startWorkers: (count) => ({
        count,
        // The hunter judges the runs. One without a trace is not repeated.
        run: (job, done) =>
          void hunter
            .visit({ scenario: job.scenario, seed: job.seed })
            .then(
              (wallSeconds) => done({ ...lostJob(job, ""), passed: true, wallSeconds }),
              reject,
            ),
        end: nothing,
        stop: nothing,
      }),
    };
    main(names.length > 0 ? ["all", ...argv] : argv, known, host as Host).then(resolve, reject);
  });
  if (status !== 0) throw new Error(problem.trim());
}
