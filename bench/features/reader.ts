/**
 * A reader beside bulk work. It has a process of its own, unless only one process may open the
 * database. A latency counts from the read's planned start, so a stall counts for every read in it.
 */
import assert from "node:assert/strict";
import { fork } from "node:child_process";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { openTable } from "./open.ts";
import type { Id, Shape } from "./orders.ts";
import type { Context } from "./step.ts";
import type { Awaitable, Table, Target } from "./target.ts";

interface Setup {
  readonly target: Target;
  readonly shape: Shape;
  readonly ids: readonly Id[];
}

/** Ends the reads, and resolves to their p99 in milliseconds. */
type Stop = () => Promise<number>;

const INTERVAL_MS = 2;
const WARM_UP_READS = 300;

/** Reads the orders with these ids while `work` runs, and reports the p99. */
export async function readBeside(
  table: Table,
  { target, shape, reportP99 }: Context,
  ids: readonly Id[],
  work: () => Awaitable<unknown>,
): Promise<void> {
  const isAlone = "shared" in target && !target.shared;
  const stop = await (isAlone ? startReads(table, ids) : startProcess({ target, shape, ids }));
  await work();
  reportP99(await stop());
}

async function startReads(table: Table, ids: readonly Id[]): Promise<Stop> {
  const read = async (i: number): Promise<void> => {
    const id = ids[i % ids.length]!;
    assert.equal((await table.get(id))?.id, id);
  };
  for (let i = 0; i < WARM_UP_READS; i++) await read(i);
  const startMs = performance.now();
  let endMs = Infinity;
  const readAll = async (): Promise<number> => {
    const latencies: Promise<number>[] = [];
    for (let plannedMs = startMs; plannedMs <= endMs; plannedMs += INTERVAL_MS) {
      if (plannedMs > performance.now()) await sleep(plannedMs - performance.now());
      const fromMs = Math.min(plannedMs, performance.now());
      latencies.push(read(WARM_UP_READS + latencies.length).then(() => performance.now() - fromMs));
    }
    const sorted = (await Promise.all(latencies)).sort((a, b) => a - b);
    return sorted[Math.floor(0.99 * sorted.length)]!;
  };
  const reading = readAll();
  return () => {
    endMs = performance.now();
    return reading;
  };
}

async function startProcess(setup: Setup): Promise<Stop> {
  const child = fork(fileURLToPath(import.meta.url));
  const exited = once(child, "exit");
  const ask = async (message: Setup | "stop"): Promise<number> => {
    child.send(message);
    const failed = exited.then(() => assert.fail("the reader has failed"));
    return (await Promise.race([once(child, "message"), failed]))[0] as number;
  };
  await ask(setup);
  return async () => {
    const p99Ms = await ask("stop");
    child.disconnect();
    await exited;
    return p99Ms;
  };
}

async function serve({ target, shape, ids }: Setup): Promise<void> {
  const table = await openTable(target, shape);
  const stop = await startReads(table, ids);
  process.send!(0);
  await once(process, "message");
  const p99Ms = await stop();
  await table.close();
  process.send!(p99Ms);
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  process.on("disconnect", () => process.exit());
  process.once("message", (setup: Setup) => void serve(setup));
}
