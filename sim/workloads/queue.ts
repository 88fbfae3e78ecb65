/**
 * Fills a queue, deletes all jobs but the last few, and polls it. Each scan crosses thousands of
 * tombstones, and must still return the remaining jobs in order.
 */
import { RawClient } from "../../client/core/raw/raw-client.ts";
import { chance } from "../base/random.ts";
import { asynchronous } from "./async-client.ts";
import { attempt, expect, rawClusterOf, valuesOf } from "./calls.ts";
import type { WorkloadDefinition } from "./definition.ts";
import { TIMEOUT } from "./library.ts";
import { valueBytes } from "./value.ts";

const JOBS = 2500;
const KEPT_JOBS = 3;
const POLLS_PER_FILL = 20;
const THINK_US = 100_000;

export const QUEUE: WorkloadDefinition<{ readonly queue?: boolean }> = {
  count: ({ queue = false }) => Number(queue),
  client: asynchronous(async (context, ports, operate) => {
    const { world } = context;
    const raw = new RawClient(rawClusterOf(world, ports));
    const jobs = Array.from({ length: JOBS }, (_, i) => `q${String(i).padStart(4, "0")}`);
    const kept = jobs.slice(-KEPT_JOBS);
    const fillAndEmpty = async (): Promise<void> => {
      await raw.batchPut(
        jobs.map((job) => [job, valueBytes(1, 8)] as const),
        TIMEOUT,
      );
      await raw.batchDelete(jobs.slice(0, -KEPT_JOBS), TIMEOUT);
    };
    const poll = async (reverse: boolean): Promise<void> => {
      const found: string[] = [
        ...(await valuesOf(raw.scan({ start: "q", end: "r", reverse, ...TIMEOUT }))).keys(),
      ];
      if (reverse) found.reverse();
      // A delayed retry of a put may bring deleted jobs back.
      const isOrdered = found.every((job, i) => i === 0 || found[i - 1]! < job);
      const holds = isOrdered && kept.every((job) => found.includes(job));
      expect(context, "answers", holds, `scans the queue, and finds ${found.join(" ")}`);
    };
    let pollsLeft = 0;
    await operate(THINK_US, async (random) => {
      if (pollsLeft === 0) {
        if ((await attempt(context, "fill and empty queue", fillAndEmpty(), "unknown")) === "ok")
          pollsLeft = POLLS_PER_FILL;
      } else if (
        (await attempt(context, "poll queue", poll(chance(random, 300_000)), "unknown")) === "ok"
      )
        pollsLeft -= 1;
    });
  }),
};
