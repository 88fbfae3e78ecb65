/**
 * What the `sim` command does, command by command. Pure like everything here: the machine it runs
 * on comes in as a `Host`, and `cli/sim/commands.ts` reads the command line.
 */
import { DEFAULT_OPTIONS } from "../build.ts";
import type { Host } from "./batch/host.ts";
import { type Job, lostJob, type Summary, summaryOf } from "./batch/summary.ts";
import { WHOLE } from "../base/decisions/schedule.ts";
import { runSeed } from "../run.ts";
import { byName, type Scenario } from "../runs/scenario.ts";

export type { CampaignFiles, CampaignHost, CampaignOpened } from "./batch/campaign-files.ts";
export type { Origin } from "./batch/campaign-files.ts";
export { runMerge } from "./campaign/merge.ts";
export type { Campaign } from "./campaign/progress.ts";
export { runCampaign } from "./campaign/session.ts";
export { type Batch, runBatch } from "./commands/batch.ts";
export { runDebug } from "./commands/debug.ts";
export type { Host } from "./batch/host.ts";
export { type One, runOne } from "./commands/one.ts";
export { replay, showSchedule, type Subject } from "./commands/schedules.ts";
export { runShrink } from "./commands/shrinking.ts";
export { type Job, lostJob, type Summary } from "./batch/summary.ts";
export { runWeb } from "./commands/web.ts";
export type { Workers } from "./batch/workers.ts";

/** What a worker process does with one job. */
export async function runJob(
  job: Job,
  scenarios: readonly Scenario[],
  host: Host,
): Promise<Summary> {
  const build = job.build === undefined ? "" : host.campaigns.build();
  if (build !== (job.build ?? "")) return { ...lostJob(job, ""), otherBuild: build };
  const startMs = host.elapsedMs();
  const { novelty = false, schedule = WHOLE, untilUs, twice = false, recorded = false } = job;
  const options = { ...DEFAULT_OPTIONS, novelty, schedule, untilUs, recorded };
  const scenario = byName(scenarios, job.scenario);
  const result = await runSeed(scenario, job.seed, host.drain, options);
  const summary = summaryOf(job, result, (host.elapsedMs() - startMs) / 1000);
  const second = twice ? await runSeed(scenario, job.seed, host.drain, options) : undefined;
  const recordings = [result, second].flatMap((one) => one?.recording ?? []);
  return {
    ...summary,
    ...(second === undefined ? {} : { secondTrace: second.trace }),
    ...(recorded ? { recordings } : {}),
  };
}
