/**
 * How long after the start of a put a watch delivers it, and what the watch costs busy writers.
 * The writers and the watcher share this process, so that they have one clock.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { waitFor } from "../cluster/processes.ts";
import { printTable } from "../measure.ts";
import { keyOf, systemsOf, type WatchedSystem } from "./systems.ts";

export interface DelayOptions {
  readonly writers: number;
  readonly seconds: number;
  readonly rounds: number;
  readonly etcd: string;
}

/** Single puts follow each other after a random pause up to this. */
const MAX_PAUSE_MS = 40;

export async function measureDelay(options: DelayOptions): Promise<void> {
  const root = mkdtempSync(join(tmpdir(), "rutile-feed-"));
  process.on("exit", () => rmSync(root, { recursive: true, force: true, maxRetries: 10 }));
  const rows: string[][] = [];
  for (const [name, start] of await systemsOf(options.etcd)) {
    const system = await start(mkdtempSync(join(root, "system-")));
    try {
      rows.push([name, ...(await measure(system, options))]);
    } finally {
      await system.stop();
    }
  }
  const single = ["put, ms", "event, ms", "event / put"];
  printTable(["system", ...single, "puts/s alone", "with a watch", "their event, ms"], rows);
}

async function measure(system: WatchedSystem, options: DelayOptions): Promise<string[]> {
  const { writers, seconds, rounds } = options;
  const saturate = (): Promise<number[]> => write(system, writers, seconds, 0);
  // The first pass lets all processes compile their code.
  await watching(system, saturate);
  const single = await watching(system, () => write(system, 1, seconds, MAX_PAUSE_MS));
  let alone = 0;
  let busyMs: number[] = [];
  for (let round = 0; round < rounds; round++) {
    if (round % 2 === 0) alone += (await saturate()).length;
    busyMs = busyMs.concat((await watching(system, saturate)).eventsMs);
    if (round % 2 === 1) alone += (await saturate()).length;
  }
  const [putMs, eventMs] = [median(single.putsMs), median(single.eventsMs)];
  return [
    ...[putMs, eventMs, eventMs / putMs].map((figure) => figure.toFixed(1)),
    ...[alone, busyMs.length].map((puts) => (puts / rounds / seconds).toFixed(0)),
    median(busyMs).toFixed(0),
  ];
}

/** Returns the duration of each put. Its value is the time at which it began. */
async function write(
  system: WatchedSystem,
  writers: number,
  seconds: number,
  pauseMs: number,
): Promise<number[]> {
  const putsMs: number[] = [];
  const endMs = performance.now() + seconds * 1000;
  const writer = async (_: unknown, id: number): Promise<void> => {
    for (let i = id; performance.now() < endMs; i++) {
      const startMs = performance.now();
      await system.put(`${keyOf(i)}/${id}`, `${startMs}`);
      putsMs.push(performance.now() - startMs);
      if (pauseMs > 0) await sleep(Math.random() * pauseMs);
    }
  };
  await Promise.all(Array.from({ length: writers }, writer));
  return putsMs;
}

/** Fails unless the watch delivers as many changes as `load` has made. */
async function watching(
  system: WatchedSystem,
  load: () => Promise<number[]>,
): Promise<{ readonly putsMs: number[]; readonly eventsMs: number[] }> {
  const eventsMs: number[] = [];
  const stop = await system.watch((value) =>
    eventsMs.push(performance.now() - Number(Buffer.from(value).toString())),
  );
  const putsMs = await load();
  await waitFor("each put has its event", 30_000, () =>
    Promise.resolve(eventsMs.length === putsMs.length),
  );
  await stop();
  return { putsMs, eventsMs };
}

const median = (all: readonly number[]): number => all.toSorted((a, b) => a - b)[all.length >> 1]!;
