/** The calls to stores with which `gatherEvidence` asks for their state and their links. */
import { callPd } from "../../../client/core/pd/calls.ts";
import type { Probes } from "../../../client/core/redundancy.ts";
import type { StoreRow } from "../../../engine/placement/admin/dashboard-types.ts";
import type { StoreFinding } from "../../../engine/placement/admin/redundancy/types.ts";
import { GetStoreRequest } from "../../../engine/protocol/gen/pdpb.ts";
import { TIKV_SERVICE } from "../../../engine/protocol/services.ts";
import { createGrpcClient } from "../../../runtime/grpc/client.ts";
import { probe } from "../live/health.ts";
import type { Session } from "../live/session.ts";

export interface StoreProbes extends Pick<Probes, "clusterId" | "store" | "read"> {
  readonly close: () => void;
}

const READ_WITHIN_MS = 3000;
/** A store with one of these warnings may answer reads, and yet not append to its log. */
const FAILING = new Set(["disk full", "slow", "does not answer other stores"]);

export function storeProbes(session: Session, list: readonly StoreRow[]): StoreProbes {
  const { cluster, connection, backoff } = session;
  const rows = new Map(list.map((row) => [row.id, row]));
  const clients = new Map(
    list.map(({ id, address }) => [id, createGrpcClient(address, connection.options.tls)]),
  );
  const timeoutMs = Math.min(READ_WITHIN_MS, connection.timeoutMs);
  return {
    clusterId: () => cluster.placement.clusterId(backoff()),
    store: (id) => findingOf(session, rows.get(id)),
    async read(to, request, via) {
      const [client, target] = [clients.get(via ?? to), rows.get(to)];
      if (client === undefined || target === undefined) return "the store was removed";
      const metadata = via === undefined ? {} : { "tikv-forwarded-host": target.address };
      const method = TIKV_SERVICE.methods.RawBatchGet;
      const result = await client.unary(method, request, { timeoutMs, metadata });
      return result.ok ? result.response : result.message;
    },
    close() {
      for (const client of clients.values()) client.close();
    },
  };
}

async function findingOf(
  { cluster, connection, backoff }: Session,
  row: StoreRow | undefined,
): Promise<StoreFinding> {
  if (row === undefined) return { isServing: false, problem: "was removed" };
  if ((await probe(row, connection)) !== undefined)
    return { isServing: false, problem: `at ${row.address} does not serve` };
  const warning = row.warnings.find((one) => FAILING.has(one));
  if (warning !== undefined) return { isServing: true, problem: `is failing (${warning})` };
  if (row.state === "Disconnected" || row.state === "Down")
    return { isServing: true, problem: "does not reach the placement driver" };
  const { stats } = await callPd(cluster, backoff(), "GetStore", (header) =>
    GetStoreRequest.make({ header, storeId: row.id }),
  );
  return { isServing: true, problem: stats?.isStopping === true ? "is stopping" : undefined };
}
