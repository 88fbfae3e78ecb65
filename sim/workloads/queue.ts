/**
 * Fills a queue, deletes all jobs but the last few, and polls it. Each scan crosses thousands of
 * tombstones, and must still return the remaining jobs in order.
 */
import { keyFromBytes } from "../../engine/base/bytes.ts";
import { Cluster } from "../../engine/client/cluster.ts";
import { RawClient } from "../../engine/client/raw-client.ts";
import { passed, violated } from "../checkers/verdict.ts";
import type { Client } from "../kernel/world.ts";
import { chance } from "../base/random.ts";
import { asyncClient } from "./async-client.ts";
import { countOutcome } from "../checkers/history.ts";
import { failureOf, PATIENCE } from "./library.ts";
import { valueBytes } from "./value.ts";
import { endpointsOf } from "../kernel/endpoints.ts";
import type { ClientContext, WorkloadDefinition } from "./definition.ts";

const JOBS = 2500;
const KEPT_JOBS = 3;
const POLLS_PER_FILL = 20;
const THINK_US = 100_000;
const TIMEOUT = { timeoutMs: PATIENCE.timeoutMs };

export const QUEUE: WorkloadDefinition<{ readonly queue?: boolean }> = {
  count: ({ queue = false }) => Number(queue),
  client: queueClient,
};

function queueClient({ world, node, name }: ClientContext): Client {
  return asyncClient(world, node, name, async (ports, operate) => {
    const raw = new RawClient(new Cluster(ports, endpointsOf(world), "raw"));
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
      const found: string[] = [];
      for await (const { key } of raw.scan({ start: "q", end: "r", reverse, ...TIMEOUT })) {
        found.push(keyFromBytes(key));
      }
      if (reverse) found.reverse();
      // A delayed retry of a put may bring deleted jobs back.
      const isOrdered = found.every((job, i) => i === 0 || found[i - 1]! < job);
      if (isOrdered && kept.every((job) => found.includes(job))) return passed(world, "answers");
      violated(world, "answers", `a scan of the queue returns ${found.join(" ")}`, {
        nodes: [name],
      });
    };
    let pollsLeft = 0;
    await operate(THINK_US, async (random) => {
      const fills = pollsLeft === 0;
      const failure = await failureOf(fills ? fillAndEmpty() : poll(chance(random, 300_000)));
      countOutcome(
        world,
        name,
        fills ? "fill and empty queue" : "poll queue",
        failure === undefined ? "ok" : "unknown",
      );
      if (failure === undefined) pollsLeft = fills ? POLLS_PER_FILL : pollsLeft - 1;
    });
  });
}
