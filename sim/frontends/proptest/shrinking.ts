/** Cuts what has made a user's program fail down to the few decisions that it takes. */
import type { Workers } from "../batch/workers.ts";
import { lostJob } from "../batch/summary.ts";
import { type PlannedFaultEvent, type Schedule, WHOLE } from "../../base/decisions/schedule.ts";
import { type DecisionLog, createDecisionLog } from "../../base/decisions/decision-log.ts";
import { isRequestFault } from "../../faults/requests.ts";
import { needed } from "../shrink/ddmin.ts";
import { shrink } from "../shrink/shrink.ts";
import { type Failure, signatureOf } from "../shrink/signature.ts";
import { Trials } from "../shrink/trials.ts";

/** Runs the program by a schedule, writes down what is decided, and says what is wrong, if so. */
export type Attempt = (schedule: Schedule, decisionLog: DecisionLog) => Promise<string | undefined>;

/** The smallest schedule found in `runs` attempts that fails with `problem`, as `schedule` does. */
export async function smallest(
  attempt: Attempt,
  problem: string,
  schedule: Schedule,
  runs: number,
  isCalm: boolean,
): Promise<Schedule> {
  const workers: Workers = {
    count: 1,
    run(job, done) {
      void attempt(job.schedule ?? WHOLE, createDecisionLog()).then((text) =>
        done({ ...lostJob(job, ""), passed: text === undefined, ...failureBy(text ?? "") }),
      );
    },
    end: () => undefined,
    stop: () => undefined,
  };
  const signature = signatureOf(failureBy(problem));
  const subject = { scenario: "simulation", seed: "", signature, budget: runs };
  const trials = new Trials(workers, subject, () => undefined);
  // A program ends by itself, and not sooner because its faults do.
  trials.untilUs = Number.POSITIVE_INFINITY;
  const take = async (by: Schedule, wanted: (lane: string) => boolean): Promise<DecisionLog> => {
    const decisionLog = createDecisionLog(wanted);
    await attempt(by, decisionLog);
    return decisionLog;
  };
  // A request triggers its fault at any time, so no run is spent on rounding that time.
  const strikes = schedule.strikes.map((one) => (isAimed(one) ? { ...one, atUs: 0 } : one));
  const withOnly = (left: readonly PlannedFaultEvent[]): Schedule => ({
    ...schedule,
    strikes: left,
  });
  // The delays of a calm cluster are not in a report, so no run is spent on removing them.
  const best =
    isCalm && strikes.every(isAimed)
      ? withOnly(await needed(strikes, (lists) => trials.firstFailing(lists.map(withOnly))))
      : await shrink({ trials, take, onStep: () => undefined }, withOnly(strikes));
  if (!best.strikes.some(isAimed)) return best;
  const aimed = (await take(best, () => false)).strikes.filter(isAimed);
  return { ...best, strikes: [...best.strikes.filter((one) => !isAimed(one)), ...aimed] };
}

const isAimed = ({ strike }: PlannedFaultEvent): boolean => isRequestFault(strike);

/** Told apart by its words, but for names in quotes and numbers. */
const failureBy = (text: string): Failure => ({ check: "assertions", text });
