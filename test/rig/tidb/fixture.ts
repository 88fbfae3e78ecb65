/**
 * The servers of `npm test -- --tidb`. Each starts when a test first needs it and serves all test
 * files. `TIDB_SERVER` is the path of `tidb-server`; without it the tests are skipped. With
 * `TIDB_PORT` or `UNISTORE_PORT`, sessions use a TiDB that already runs on that loopback port.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Connection } from "mysql2/promise";
import { type Cluster, type ClusterPlan, startCluster } from "../../../bench/cluster/rutile.ts";
import { connect, query, type Row, startTidb, type Tidb } from "../../../bench/cluster/tidb.ts";
import { afterRun, counts, skip } from "../../harness.ts";
import { tikvPrograms } from "../tikv-comparison/programs.ts";
import { startTikv } from "../tikv-comparison/systems.ts";

export type Backend = "rutile" | "unistore" | "tikv";

export interface Deployment {
  readonly directory: string;
  readonly cluster: Cluster;
  readonly tidb: Tidb;
  stop(): Promise<void>;
}

/** Runs one statement on its connection. */
export interface Session {
  (sql: string): Promise<Row[]>;
  readonly connection: Connection;
}

let rutile: Promise<Deployment> | undefined;
let tikv: Promise<Tidb & { readonly pd: string }> | undefined;
let unistore: Promise<Tidb> | undefined;

export const tidbBinary = (): string =>
  process.env["TIDB_SERVER"] || skip("TIDB_SERVER is not set");

/** TiDB on a cluster of its own. */
export async function deploy(plan: Partial<Omit<ClusterPlan, "directory">>): Promise<Deployment> {
  const file = tidbBinary();
  const directory = temporaryDirectory();
  const cluster = await startCluster({ pds: 1, stores: 1, ...plan, directory });
  afterRun(() => cluster.stop());
  const { endpoints } = cluster;
  const tidb = await startTidb({ binary: file, directory: join(directory, "tidb"), endpoints });
  afterRun(() => tidb.stop());
  return { directory, cluster, tidb, stop: () => tidb.stop().then(() => cluster.stop()) };
}

/** TiDB on one store, with default settings. */
export const sharedDeployment = (): Promise<Deployment> => (rutile ??= deploy({ stores: 1 }));

/** TiDB on one store of the real TiKV. */
export const sharedTikv = (): Promise<Tidb & { readonly pd: string }> => (tikv ??= deployOnTikv());

async function deployOnTikv(): Promise<Tidb & { readonly pd: string }> {
  const binary = tidbBinary();
  const system = await startTikv(tikvPrograms(), {});
  afterRun(() => system.stop());
  const tidb = await startTidb({ binary, directory: temporaryDirectory(), endpoints: system.pd });
  afterRun(() => tidb.stop());
  return { ...tidb, pd: system.pd };
}

/** A session in a new, empty database. */
export async function freshDatabase(name: string, backend: Backend = "rutile"): Promise<Session> {
  const sql = await session("test", backend);
  await sql(`drop database if exists ${name}`);
  await sql(`create database ${name}`);
  await sql(`use ${name}`);
  return sql;
}

/** A session in an existing database. It is closed when the run ends. */
export async function session(database: string, on: Backend | Tidb = "rutile"): Promise<Session> {
  const port = typeof on === "string" ? await portOf(on) : on.port;
  const connection = await connect({ port }, database);
  // A server that stops closes idle connections. Statements still reject on errors.
  connection.on("error", () => undefined);
  afterRun(() => connection.destroy());
  return Object.assign((sql: string) => query(connection, sql), { connection });
}

async function portOf(backend: Backend): Promise<number> {
  if (backend === "tikv") return (await sharedTikv()).port;
  const running = process.env[backend === "rutile" ? "TIDB_PORT" : "UNISTORE_PORT"];
  if (running) return Number(running);
  if (backend === "rutile") return (await sharedDeployment()).tidb.port;
  return (await (unistore ??= startUnistore())).port;
}

export async function startUnistore(): Promise<Tidb> {
  const tidb = await startTidb({ binary: tidbBinary(), directory: temporaryDirectory() });
  afterRun(() => tidb.stop());
  return tidb;
}

function temporaryDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), "rutile-tidb-"));
  afterRun(() => {
    if (counts.failed > 0) console.log(`logs and data are kept in ${directory}`);
    else rmSync(directory, { recursive: true, force: true });
  });
  return directory;
}
