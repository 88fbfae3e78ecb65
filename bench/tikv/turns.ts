/** Starts a site on each system, and lets the systems take turns at its steps. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Node } from "../cluster/rutile.ts";
import { readTimes, residentMib, secondsBetween, writtenBytes } from "../cluster/usage.ts";
import { progress, rounded } from "../measure.ts";
import { scratchDirectory } from "../scratch.ts";
import { diskBytes, sentBetween, sentBytes } from "./bill.ts";
import type { Results, Sample } from "./report.ts";
import { SITES } from "./sites.ts";
import type { Side, Step, Turn } from "./step.ts";
import { startSystem, type System } from "./systems.ts";

export interface Plan {
  readonly steps: RegExp;
  readonly rounds: number;
  readonly seconds: number;
  readonly warmUp: number;
  readonly scale: number;
  readonly values?: string;
  readonly directory: string;
}

type AnySide = Side<AsyncDisposable>;
type AnyStep = Step<AsyncDisposable>;

const MEMORY_EVERY_MS = 250;
const SETTLE_MS = 200;
const SETTLE_WITHIN_MS = 10_000;
const [QUIET_MS, QUIET_BYTES, QUIET_WITHIN_MS] = [15_000, 1 << 20, 1_800_000];
/** Idle stores of either system take less of a core than this. */
const BUSY_SHARE = 0.4;

const pidsOf = (nodes: readonly Node[]): number[] => nodes.flatMap((node) => node.pid() ?? []);

export async function runSite(
  name: string,
  systems: readonly System[],
  plan: Plan,
  results: Results,
): Promise<void> {
  const site = SITES[name]!;
  const rows = Math.ceil((site.rows * plan.scale) / 1000) * 1000;
  await using stack = new AsyncDisposableStack();
  const start = async (system: System): Promise<AnySide> => {
    const { path } = stack.adopt(scratchDirectory(plan.directory, "rutile-bench-"), (scratch) =>
      scratch.remove(),
    );
    const cluster = await startSystem(system, site, path);
    stack.defer(async () => {
      await Promise.all([...cluster.stores, ...cluster.pds].map((node) => node.kill()));
    });
    return {
      system,
      cluster,
      client: stack.use(await site.workload.connect(cluster, { rows, values: plan.values }, path)),
    };
  };
  progress(`${name}: ${rows} rows`);
  const sides = await Promise.all(systems.map(start));
  const peaks = sides.map(() => 0);
  const sampleMemory = (): void => {
    for (const [i, { cluster }] of sides.entries())
      peaks[i] = Math.max(peaks[i]!, residentMib(pidsOf([...cluster.stores, ...cluster.pds])));
  };
  stack.use(setInterval(sampleMemory, MEMORY_EVERY_MS));
  for (const step of site.workload.steps) {
    if (step.kind !== "needed" && !plan.steps.test(step.title)) continue;
    const rounds = step.kind === "fault" || step.kind === "once" ? 1 : plan.rounds;
    for (let round = 0; round < rounds; round++) {
      const figures: string[] = [];
      // A turn may pay for the disk writes of the one before, so the order alternates. Regions may
      // still move after a fault, so the peer has its turn first.
      const isReversed = step.kind === "fault" || round % 2 === 1;
      for (const side of isReversed ? sides.toReversed() : sides) {
        const turn: Turn = { round, rounds, rows, seconds: plan.seconds, scale: plan.scale };
        if (step.kind === "repeated" && round === 0)
          await step.run(side, { ...turn, seconds: plan.warmUp });
        const sample = await measure(step, side, turn);
        if (sample === undefined) continue;
        results.add(name, step.title, side.system.name, sample);
        figures.push(`${side.system.name} ${describe(sample)}`);
      }
      if (figures.length > 0) progress(`  ${step.title}: ${figures.join("; ")}`);
    }
    for (const side of sides) await step.end?.(side);
  }
  for (const [i, { system }] of sides.entries())
    results.add(name, "all servers at their peak", system.name, { peakMib: peaks[i]! });
}

/** The CPU time includes the flushes and compactions that follow the step. */
async function measure(step: AnyStep, side: AnySide, turn: Turn): Promise<Sample | undefined> {
  const [stores, pds] = [pidsOf(side.cluster.stores), pidsOf(side.cluster.pds)];
  const [storesBefore, pdsBefore] = [readTimes(stores), readTimes(pds)];
  const [writtenBefore, sentBefore] = [writtenBytes(stores), sentBytes(stores)];
  const startMs = performance.now();
  const { count, failed = 0, p99Ms, pauseMs } = await step.run(side, turn);
  const perSecond = (count * 1000) / (performance.now() - startMs);
  if (count === 0 && failed > 0)
    throw new Error(`${step.title}: all calls to ${side.system.name} failed`);
  if (count === 0) return undefined;
  const calls = { perSecond, p99Ms, failedShare: failed / (count + failed) };
  if (step.kind === "fault") return { ...calls, pauseMs };
  if (step.isBulk === true) await untilQuiet(stores);
  let [storesAfter, pdsAfter] = [readTimes(stores), readTimes(pds)];
  for (let waitedMs = 0; waitedMs < SETTLE_WITHIN_MS; waitedMs += SETTLE_MS) {
    await sleep(SETTLE_MS);
    const now = readTimes(stores);
    if (secondsBetween(storesAfter, now) * 1000 < BUSY_SHARE * SETTLE_MS) break;
    [storesAfter, pdsAfter] = [now, readTimes(pds)];
  }
  const pdUs = (secondsBetween(pdsBefore, pdsAfter) * 1e6) / count;
  const cpuUs = (secondsBetween(storesBefore, storesAfter) * 1e6) / count + pdUs;
  const isLast = step.isBulk === true && turn.round + 1 === turn.rounds;
  return {
    ...calls,
    cpuUs,
    pdUs,
    writtenBytes: (writtenBytes(stores) - writtenBefore) / count,
    sentBytes: sentBetween(sentBefore, sentBytes(stores)) / count,
    ...(isLast && { diskBytes: diskBytes(side.cluster.stores) / turn.rows }),
  };
}

/** Rate limits and periodic checks make background work pause, so only a long silence ends it. */
async function untilQuiet(stores: readonly number[]): Promise<void> {
  for (let last = 0, waitedMs = 0; waitedMs < QUIET_WITHIN_MS; waitedMs += QUIET_MS) {
    const written = writtenBytes(stores);
    if (written - last < QUIET_BYTES) return;
    if (waitedMs > 0) progress(`  waiting for the disk, ${waitedMs / 1000} s`);
    last = written;
    await sleep(QUIET_MS);
  }
}

const describe = ({ cpuUs, pauseMs, p99Ms, diskBytes: bytes }: Sample): string =>
  (cpuUs === undefined ? `paused ${rounded(pauseMs!)} ms` : `${rounded(cpuUs)} µs`) +
  (p99Ms === undefined ? "" : `, p99 ${rounded(p99Ms)} ms`) +
  (bytes === undefined ? "" : `, ${Math.round(bytes)} bytes on disk`);
