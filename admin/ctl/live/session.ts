/** Connects one command to the cluster, and closes the connections when it ends. */
import { Backoff } from "../../../engine/client/backoff.ts";
import { Cluster } from "../../../engine/client/cluster.ts";
import { withKeyspaceName } from "../../../engine/client/keyspace-errors.ts";
import type { EncodingFlags } from "../../cli/bytes.ts";
import { connectionOf } from "../../cli/connection.ts";
import type { Connection, ConnectionFlags } from "../../cli/connection.ts";
import { reachCluster } from "../../cli/pd-http.ts";
import { chance, GrpcTransport, MonotonicClock } from "../../../runtime/client/transport.ts";
import { usage } from "./input.ts";
import type { OutputFlags } from "./output.ts";

export interface SessionFlags extends ConnectionFlags, OutputFlags {
  readonly raw?: true;
  readonly keyspace?: string;
}

export interface KeyFlags extends SessionFlags, EncodingFlags {}

export interface Session {
  readonly connection: Connection;
  readonly cluster: Cluster;
  /** `--timeout` for one operation of a client, or of `cluster`. */
  readonly options: { readonly timeoutMs: number };
  readonly backoff: () => Backoff;
}

export async function withSession<T>(
  flags: SessionFlags,
  body: (session: Session) => Promise<T>,
): Promise<T> {
  if (flags.keyspace === "") usage("--keyspace is empty");
  const connection = await reachCluster(connectionOf(flags));
  const { endpoints, timeoutMs } = connection;
  const transport = new GrpcTransport(connection.options.tls);
  const [clock, closing] = [new MonotonicClock(), new AbortController()];
  const ports = { transport, clock, random: chance, log: undefined, closed: closing.signal };
  try {
    return await body({
      connection,
      cluster: new Cluster(ports, endpoints, flags.raw ? "raw" : "transactional", flags.keyspace),
      options: { timeoutMs },
      backoff: () => new Backoff(ports, timeoutMs, undefined),
    });
  } catch (error) {
    throw withKeyspaceName(error, flags.keyspace);
  } finally {
    closing.abort();
    transport.close();
    clock.close();
  }
}
