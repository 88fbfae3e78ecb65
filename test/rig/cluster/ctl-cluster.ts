/** What the tests of `rutile ctl` and of the dashboard share. */
import { join } from "node:path";
import { hex, Key } from "../../../engine/base/bytes.ts";
import { encodeMemcomparable } from "../../../engine/base/memcomparable.ts";
import type { Overview } from "../../../engine/placement/admin/dashboard-types.ts";
import type { Connection, TlsFlags } from "../../../cli/common/connection.ts";
import { pdRequest } from "../../../cli/common/pd-http.ts";
import type { Certificates } from "../runtime/certificates.ts";
import { eventually } from "../runtime/eventually.ts";
import type { SmallPlan } from "../server/small-cluster.ts";

export const MARKUP = `</script><img src=x onerror="alert(1)">`;

/** One replica, so that one store is healthy. Its label has markup and a control character. */
export function planOf(certificates: Certificates): Required<Pick<SmallPlan, "pd" | "tikv">> {
  const own = { "security.cert-path": certificates.cert, "security.key-path": certificates.key };
  return {
    pd: { ...own, "security.cacert-path": certificates.ca, "replication.max-replicas": 1 },
    tikv: {
      ...own,
      "security.ca-path": certificates.ca,
      "server.labels": [{ key: "zone", value: `${MARKUP}\x1b` }],
      "raftstore.pd-heartbeat-tick-interval": 200,
      "raftstore.pd-store-heartbeat-tick-interval": 500,
    },
  };
}

export const tlsFlagsOf = ({ ca, directory }: Certificates): Required<TlsFlags> => ({
  cacert: ca,
  cert: join(directory, "client.pem"),
  key: join(directory, "client-key.pem"),
});

export async function splitWhenHealthy(
  connection: Connection,
  keys: readonly string[],
): Promise<void> {
  await eventually("a healthy cluster", () =>
    pdRequest<Overview>(connection, "/dashboard/api/overview").then(
      ({ health }) => health.status === "healthy",
      () => false,
    ),
  );
  const body = { split_keys: keys.map((key) => hex(encodeMemcomparable(Key(key)))) };
  await pdRequest(connection, "/pd/api/v1/regions/split", { method: "POST", body });
}
