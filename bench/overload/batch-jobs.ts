/** The latency of a service's small calls, alone and beside the batch job of another process. */
import { median } from "../measure.ts";
import { CURRENT_CLI } from "../released.ts";
import { quantile } from "../usual/open-loop.ts";
import { type Generate, NODE_GENERATOR, successfulCalls, withGenerator } from "./generator.ts";
import { type Job, JOB_ROWS } from "./protocol.ts";
import { type System, untilIdle } from "./systems.ts";

export interface BatchOptions {
  readonly jobs: readonly Job[];
  readonly seconds: number;
  readonly warmUp: number;
}

/** The callers of each job. */
export const JOBS: Readonly<Record<Job, number>> = { scan: 16, load: 16, large: 1 };

export const BATCH_COLUMNS: readonly string[] = [
  "system",
  "job",
  "priority",
  "p50 ms",
  "p99 ms",
  "p99 / alone",
  "job's rows/s",
];

const SERVICE_RATE = 200;
const WARM_UP_CALLERS = 16;
/** The job may share a core with the service, and must not delay it there. */
const JOB_GENERATOR = ["nice", "-n", "19", ...NODE_GENERATOR];

/** Returns rows with `BATCH_COLUMNS`. */
export async function measureBatchJobs(
  system: System,
  { jobs, seconds, warmUp }: BatchOptions,
): Promise<string[][]> {
  const { name, type, path } = system.product;
  const target = await system.target();
  const jobTargets =
    path === CURRENT_CLI ? [target, { ...target, priority: "low" } as const] : [target];
  return withGenerator(NODE_GENERATOR, target, async (service) => {
    await successfulCalls(service, "service", { callers: WARM_UP_CALLERS, seconds: warmUp });
    await untilIdle(system);
    const alone = await latenciesOf(service, seconds);
    const cellsOf = (times: readonly number[]): string[] => {
      const p99 = quantile(times, 0.99);
      return [median(times), p99, p99 / quantile(alone, 0.99)].map((value) => value.toFixed(1));
    };
    const rows = [[name, "none", "", ...cellsOf(alone)]];
    for (const job of jobs) {
      // etcd refuses a transaction of that size.
      if (job === "large" && type === "etcd") continue;
      for (const jobTarget of jobTargets) {
        await untilIdle(system);
        const [times, rate] = await withGenerator(JOB_GENERATOR, jobTarget, (generate) =>
          Promise.all([latenciesOf(service, seconds), rowsPerSecond(generate, job, seconds)]),
        );
        rows.push([name, job, jobTarget.priority ?? "normal", ...cellsOf(times), rate.toFixed(0)]);
      }
    }
    return rows;
  });
}

async function latenciesOf(service: Generate, seconds: number): Promise<readonly number[]> {
  const calls = await successfulCalls(service, "service", { rate: SERVICE_RATE, seconds });
  return calls.map(({ tookMs }) => tookMs);
}

async function rowsPerSecond(generate: Generate, job: Job, seconds: number): Promise<number> {
  const calls = await successfulCalls(generate, job, { callers: JOBS[job], seconds });
  const { startMs, tookMs } = calls.at(-1)!;
  return (1000 * calls.length * JOB_ROWS[job]) / (startMs + tookMs);
}
