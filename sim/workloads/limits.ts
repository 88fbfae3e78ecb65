/**
 * A raw client that relies on the cluster's limits: it scans large values in small pages, and asks
 * for a GC safe point that a wrong clock has put in the future. The internal checks judge both.
 */
import type { Key } from "../../engine/base/bytes.ts";
import { composeTimestamp, physicalOf } from "../../engine/base/timestamp.ts";
import { Backoff } from "../../engine/client/backoff.ts";
import { Cluster } from "../../engine/client/cluster.ts";
import { RawClient } from "../../engine/client/raw-client.ts";
import { RawScanRequest } from "../../engine/protocol/gen/kvrpcpb.ts";
import type { Client } from "../kernel/world.ts";
import { asyncClient } from "./async-client.ts";
import { countOutcome } from "../checkers/history.ts";
import { failureOf, PATIENCE } from "./library.ts";
import { valueBytes } from "./value.ts";
import { endpointsOf } from "../kernel/endpoints.ts";
import type { ClientContext, WorkloadDefinition } from "./definition.ts";

const VALUES = 12;
const VALUE_BYTES = 2000;
const PAGE = { startKey: "large/" as Key, endKey: "large0" as Key, limit: VALUES, pageBytes: 3000 };
const CLOCK_ERROR_MS = 5 * 3_600_000;
const THINK_US = 500_000;

export const LIMITS: WorkloadDefinition<{ readonly limits?: boolean }> = {
  count: ({ limits = false }) => Number(limits),
  client: limitsClient,
};

function limitsClient({ world, node, name }: ClientContext): Client {
  return asyncClient(world, node, name, async (ports, operate) => {
    const cluster = new Cluster(ports, endpointsOf(world), "raw");
    const { timeoutMs } = PATIENCE;
    const attempt = async (
      kind: string,
      run: (backoff: Backoff) => Promise<unknown>,
    ): Promise<boolean> => {
      const isOk = (await failureOf(run(new Backoff(ports, timeoutMs, undefined)))) === undefined;
      countOutcome(world, name, kind, isOk ? "ok" : "refused");
      return isOk;
    };
    const pairs = Array.from(
      { length: VALUES },
      (_, i) => [`large/${i}`, valueBytes(1, VALUE_BYTES)] as const,
    );
    let isWritten = false;
    await operate(THINK_US, async () => {
      isWritten ||= await attempt("put large values", () =>
        new RawClient(cluster).batchPut(pairs, { timeoutMs }),
      );
      await attempt("scan a page", async (backoff) =>
        cluster.sendTo(
          backoff,
          await cluster.locate(backoff, PAGE.startKey),
          { repeatable: true, timeoutMs },
          (context) => ({
            method: "RawScan",
            request: RawScanRequest.make({ context, ...PAGE }),
          }),
        ),
      );
      await attempt("set a future safe point", async (backoff) => {
        const nowMs = physicalOf(await cluster.placement.timestamp(backoff));
        await cluster.placement.advanceTransactions(
          backoff,
          composeTimestamp(nowMs + CLOCK_ERROR_MS, 0),
        );
      });
    });
  });
}
