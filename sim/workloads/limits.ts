/**
 * A raw client that relies on the cluster's limits: it scans large values in small pages, and asks
 * for a GC safe point that a wrong clock has put in the future. The internal checks judge both.
 */
import type { Key } from "../../engine/base/bytes.ts";
import { composeTimestamp, physicalOf } from "../../engine/base/timestamp.ts";
import { RawClient } from "../../client/core/raw/raw-client.ts";
import { asynchronous } from "./async-client.ts";
import { attempt, backoffOf, rawClusterOf, send } from "./calls.ts";
import type { WorkloadDefinition } from "./definition.ts";
import { TIMEOUT } from "./library.ts";
import { valueBytes } from "./value.ts";

const VALUES = 12;
const VALUE_BYTES = 2000;
const PAGE = { startKey: "large/" as Key, endKey: "large0" as Key, limit: VALUES, pageBytes: 3000 };
const CLOCK_ERROR_MS = 5 * 3_600_000;
const THINK_US = 500_000;

export const LIMITS: WorkloadDefinition<{ readonly limits?: boolean }> = {
  count: ({ limits = false }) => Number(limits),
  client: asynchronous(async (context, ports, operate) => {
    const { world } = context;
    const cluster = rawClusterOf(world, ports);
    const value = valueBytes(1, VALUE_BYTES);
    const pairs = Array.from({ length: VALUES }, (_, i) => [`large/${i}`, value] as const);
    const put = (): Promise<void> => new RawClient(cluster).batchPut(pairs, TIMEOUT);
    const advance = async (): Promise<unknown> => {
      const backoff = backoffOf(cluster);
      const aheadMs = physicalOf(await cluster.placement.timestamp(backoff)) + CLOCK_ERROR_MS;
      return cluster.placement.advanceTransactions(backoff, composeTimestamp(aheadMs, 0));
    };
    let isWritten = false;
    await operate(THINK_US, async () => {
      isWritten ||= (await attempt(context, "put large values", put(), "refused")) === "ok";
      await attempt(
        context,
        "scan a page",
        send(cluster, PAGE.startKey, "RawScan", PAGE),
        "refused",
      );
      await attempt(context, "set a future safe point", advance(), "refused");
    });
  }),
};
