/**
 * Counts the round trips between zones that operations wait for. A busy machine can only raise a
 * count, so an operation is repeated with longer steps of the relay until it has the expected one.
 */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { median } from "../../../../bench/measure.ts";
import { connectTxn, type TxnClient } from "../../../../client/index.ts";
import { textOf } from "../partitions/workload.ts";
import type { ZoneCluster } from "./cluster.ts";

export const WRITTEN: readonly [key: string, value: string] = ["m/read", "value"];

const FIRST_STEP_MS = 75;
/** Leases must outlast a round trip. */
const LONGEST_STEP_MS = 300;
const PATIENCE_MS = 60_000;
const PAUSE_MS = 20;

interface Operation {
  readonly name: string;
  /** Round trips of a client in the leaders' zone, and of one in another zone. */
  readonly expected: readonly [home: number, away: number];
  /** Is not timed. Returns what is. */
  prepare(client: TxnClient, zone: string): Promise<() => Promise<unknown>>;
}

async function check(read: Promise<Uint8Array | undefined>): Promise<void> {
  assert.equal(textOf(await read), WRITTEN[1]);
}

/** `past` is a timestamp after `WRITTEN` was committed. */
const operationsAt = (past: bigint): readonly Operation[] => [
  {
    name: "timestamp",
    expected: [0, 1],
    prepare: (client) => Promise.resolve(() => client.timestamp()),
  },
  {
    // Away: a timestamp, the request to the leader, and its replication.
    name: "commit in one region",
    expected: [1, 3],
    async prepare(client, zone) {
      const transaction = await client.begin();
      await transaction.put(`m/${zone}`, zone);
      return () => transaction.commit();
    },
  },
  {
    name: "leader read",
    expected: [0, 1],
    async prepare(client) {
      const snapshot = await client.snapshot();
      return () => check(snapshot.get(WRITTEN[0]));
    },
  },
  {
    name: "nearest read",
    expected: [0, 1],
    async prepare(client, zone) {
      const snapshot = await client.snapshot(undefined, { matchLabels: { zone } });
      return () => check(snapshot.get(WRITTEN[0]));
    },
  },
  {
    name: "stale read",
    expected: [0, 0],
    prepare: (client, zone) =>
      Promise.resolve(async () => {
        const snapshot = await client.snapshot(past, { staleRead: true, matchLabels: { zone } });
        await check(snapshot.get(WRITTEN[0]));
      }),
  },
];

export interface Method {
  /** Further attempts, whose times are printed, but not judged. */
  readonly samples: number;
  /** The pause before one more of them. */
  readonly idleMs: number;
}

/** Fails unless each operation has its expected count. Returns a row of a table for each. */
export async function countRoundTrips(
  cluster: ZoneCluster,
  zone: string,
  past: bigint,
  { samples, idleMs }: Method,
): Promise<string[][]> {
  cluster.relay.clientZone = zone;
  const rows: string[][] = [];
  for (const operation of operationsAt(past)) {
    // No operation may depend on what another has taught the client.
    const { client, close } = connectTxn(cluster.endpoints);
    const time = async (pauseMs: number): Promise<number> => {
      await sleep(pauseMs);
      const run = await operation.prepare(client, zone);
      const startMs = performance.now();
      await run();
      return performance.now() - startMs;
    };
    // Opens the connections, and fills the client's caches.
    await time(0);
    const trips = await count(cluster, zone, operation, client);
    const times: number[] = [];
    while (times.length < samples) times.push(await time(PAUSE_MS));
    const ms = samples === 0 ? [] : [Math.min(...times), median(times), await time(idleMs)];
    rows.push([operation.name, zone, String(trips), ...ms.map((one) => one.toFixed(1))]);
    close();
  }
  return rows;
}

async function count(
  cluster: ZoneCluster,
  zone: string,
  operation: Operation,
  client: TxnClient,
): Promise<number> {
  const deadlineMs = performance.now() + PATIENCE_MS;
  const counts: number[] = [];
  for (let stepMs = FIRST_STEP_MS; ; stepMs = Math.min(2 * stepMs, LONGEST_STEP_MS)) {
    // A stall of the machine can cause an election.
    const expected = operation.expected[(await cluster.gatherLeaders()) === zone ? 0 : 1];
    const run = await operation.prepare(client, zone);
    counts.push(await cluster.relay.countRoundTrips(run, stepMs));
    if (counts.at(-1) === expected) return expected;
    const problem = `${operation.name} in ${zone}: ${counts.join(", ")} round trips, not ${expected}`;
    assert.ok(performance.now() < deadlineMs, problem);
  }
}
