/** Connects one command to the cluster, and closes the connections when it ends. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { accessProblem, STORE_DIRECTORY } from "../../../embedded/directory.ts";
import { Backoff } from "../../../client/core/calls/backoff.ts";
import { MANIFEST } from "../../../backup/core/manifest.ts";
import { ClientError } from "../../../client/core/errors.ts";
import { Cluster } from "../../../client/core/routing/cluster.ts";
import { withKeyspaceName } from "../../../client/core/keyspaces/keyspace-errors.ts";
import { TxnClient } from "../../../client/core/txn/txn-client.ts";
import type { Target } from "../../../backup/node/collection-definitions.ts";
import type { EncodingFlags } from "../../common/bytes.ts";
import { connectionOf } from "../../common/connection.ts";
import type { Connection, ConnectionFlags } from "../../common/connection.ts";
import { reachCluster } from "../../common/pd-http.ts";
import { chance, GrpcTransport, MonotonicClock } from "../../../client/node/transport.ts";
import { usage } from "./input.ts";
import type { OutputFlags } from "./output.ts";

export interface SessionFlags extends ConnectionFlags, OutputFlags {
  readonly raw?: true;
  readonly keyspace?: string;
  readonly dataDir?: string;
  /** How the command opens a closed embedded database. A session only reads by default. */
  readonly readOnly?: boolean;
}

export interface KeyFlags extends SessionFlags, EncodingFlags {}

export interface Session {
  readonly connection: Connection;
  readonly cluster: Cluster;
  /** `--timeout` for one operation of a client, or of `cluster`. */
  readonly options: { readonly timeoutMs: number };
  readonly backoff: () => Backoff;
}

export const targetOf = ({ cluster, options }: Session): Target => ({
  client: new TxnClient(cluster),
  options,
});

export function checkEmbedded({ dataDir }: SessionFlags): void {
  if (dataDir === undefined || existsSync(join(dataDir, STORE_DIRECTORY))) return;
  const cause = existsSync(join(dataDir, MANIFEST))
    ? "it is a backup, so first run rutile restore BACKUP --data-dir DIR"
    : `it has no folder ${STORE_DIRECTORY}/`;
  usage(accessProblem(dataDir) ?? `${dataDir} holds no embedded database: ${cause}`);
}

/**
 * Opens the database beside any other process that shares it. Unless `readOnly`, it creates a
 * database that does not exist, and upgrades an older one.
 */
export async function withEmbedded<T>(
  directory: string,
  work: (cluster: Cluster) => Promise<T>,
  { timeout, readOnly = false }: SessionFlags,
): Promise<T> {
  const { openForTool } = await import("../../../embedded/tools.ts");
  const { cluster, database } = await openForTool(directory, readOnly, Number(timeout)).catch(
    namingOwnFile,
  );
  try {
    return await work(cluster);
  } finally {
    await database.close();
  }
}

/** A command opens a database once, so only the user's file can have done so before. */
function namingOwnFile(error: unknown): never {
  if (error instanceof ClientError && error.message.includes("in use by this process"))
    error.message = `${error.message.split(". ")[0]}, because the file with the collections opens it: move them to a file that does not, or open it with { shared: true }`;
  throw error;
}

export async function withSession<T>(
  flags: SessionFlags,
  body: (session: Session) => Promise<T>,
): Promise<T> {
  if (flags.keyspace === "") usage("--keyspace is empty");
  const sessionOf = (connection: Connection, cluster: Cluster): Session => {
    const { timeoutMs } = connection;
    const backoff = (): Backoff => new Backoff(cluster.ports, timeoutMs, undefined);
    return { connection, cluster, options: { timeoutMs }, backoff };
  };
  checkEmbedded(flags);
  if (flags.dataDir !== undefined)
    return withEmbedded(flags.dataDir, (cluster) => body(sessionOf(connectionOf(flags), cluster)), {
      readOnly: true,
      ...flags,
    });
  const connection = await reachCluster(connectionOf(flags));
  const transport = new GrpcTransport(connection.options.tls);
  const [clock, closing] = [new MonotonicClock(), new AbortController()];
  const ports = { transport, clock, random: chance, log: undefined, closed: closing.signal };
  try {
    const mode = flags.raw ? "raw" : "transactional";
    const cluster = new Cluster(ports, connection.endpoints, mode, flags.keyspace);
    return await body(sessionOf(connection, cluster));
  } catch (error) {
    throw withKeyspaceName(error, flags.keyspace);
  } finally {
    closing.abort();
    transport.close();
    clock.close();
  }
}
