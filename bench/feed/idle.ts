/** The processor time of a put beside idle watches of other keys, in an embedded database. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { open, type TxnClient } from "../../embedded/index.ts";
import { printTable } from "../measure.ts";

const STARTED_AT_ONCE = 500;
/** A subscription is idle from the second round after its last row. */
const SETTLE_MS = 3000;

export interface IdleOptions {
  readonly watches: number;
  readonly seconds: number;
  readonly rounds: number;
}

/** The client and the nodes share the process, so the time is that of both. */
export async function measureIdle({ watches, seconds, rounds }: IdleOptions): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), "rutile-feed-"));
  const { client, close } = await open(directory);
  const results: [alone: number, watched: number, idlePercent: number][] = [];
  try {
    await cpuPerPut(client, seconds);
    for (let round = 0; round < rounds; round++) {
      const alone = await cpuPerPut(client, seconds);
      const stop = await startWatches(client, watches);
      await sleep(SETTLE_MS);
      const idleMs = await cpuOf(() => sleep(seconds * 1000));
      results.push([alone, await cpuPerPut(client, seconds), idleMs / seconds / 10]);
      await stop();
      await sleep(SETTLE_MS);
    }
  } finally {
    await close();
    rmSync(directory, { recursive: true });
  }
  printTable(
    ["round", "CPU of a put, ms", `beside ${watches} watches`, "without puts, % of a core"],
    results.map((row, i) => [String(i + 1), ...row.map((figure) => figure.toFixed(2))]),
  );
  const sum = (at: 0 | 1): number => results.reduce((total, row) => total + row[at], 0);
  console.log(`idle watches add ${(100 * (sum(1) / sum(0) - 1)).toFixed(0)} % to a put`);
}

async function cpuOf(work: () => Promise<void>): Promise<number> {
  const before = process.cpuUsage();
  await work();
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1000;
}

async function cpuPerPut(client: TxnClient, seconds: number): Promise<number> {
  const endMs = performance.now() + seconds * 1000;
  let puts = 0;
  const cpuMs = await cpuOf(async () => {
    for (; performance.now() < endMs; puts++) await client.put(`user/${puts % 1000}-other`, "v");
  });
  return cpuMs / puts;
}

/** Each watch gets one change to show that it runs, and another that ends it. */
async function startWatches(client: TxnClient, count: number): Promise<() => Promise<void>> {
  const batches: (() => Promise<void>)[] = [];
  for (let first = 0; first < count; first += STARTED_AT_ONCE) {
    const length = Math.min(STARTED_AT_ONCE, count - first);
    const keys = Array.from({ length }, (_, i) => `user/${first + i}/`);
    const from = await client.timestamp();
    const all = keys.map((prefix) => client.watch({ prefix, from }));
    const write = (): Promise<void> =>
      client.transaction(async (transaction) => {
        for (const key of keys) await transaction.put(key, "v");
      });
    await Promise.all([write(), ...all.map((events) => events.next())]);
    const ended = Promise.all(all.map((events) => events.next().then(() => events.return())));
    batches.push(async () => {
      await Promise.all([write(), ended]);
    });
  }
  return async () => {
    for (const stop of batches) await stop();
  };
}
