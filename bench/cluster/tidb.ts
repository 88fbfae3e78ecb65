/** A `tidb-server` process on loopback, on a Rutile cluster or on TiDB's own unistore. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Connection, createConnection } from "mysql2/promise";
import { freePorts } from "./ports.ts";
import { flags, startProcess, waitFor } from "./processes.ts";

export interface TidbPlan {
  readonly binary: string;
  /** Holds its logs, temporary files and unistore's data. Created if missing. */
  readonly directory: string;
  /** PD's endpoints, joined with commas. Without them TiDB runs on unistore. */
  readonly endpoints?: string;
  /** A configuration file, as its text. */
  readonly config?: string;
}

export interface Tidb {
  readonly port: number;
  readonly statusUrl: string;
  readonly pid: number;
  readonly log: string;
  stop(): Promise<void>;
}

/** A row in MySQL's text format. */
export type Row = (string | null)[];

const HOST = "127.0.0.1";
const BOOT_MS = 300_000;

/** Starts TiDB and waits until it accepts connections. */
export async function startTidb(plan: TidbPlan): Promise<Tidb> {
  const path = (name: string): string => join(plan.directory, name);
  mkdirSync(path("tmp"), { recursive: true });
  writeFileSync(path("tidb.toml"), plan.config ?? "");
  const [port = 0, status = 0] = await freePorts(2);
  const log = path("tidb.log");
  const process = startProcess({
    name: "tidb",
    file: plan.binary,
    log,
    env: { TMPDIR: path("tmp") },
    args: flags({
      store: plan.endpoints === undefined ? "unistore" : "tikv",
      path: plan.endpoints ?? path("unistore"),
      config: path("tidb.toml"),
      host: HOST,
      P: String(port),
      "status-host": HOST,
      status: String(status),
      "advertise-address": HOST,
      socket: path("tidb.sock"),
      "temp-dir": path("tmp"),
      "log-slow-query": path("slow.log"),
    }),
  });
  const accepts = async (): Promise<boolean> => {
    await (await connect({ port })).end();
    return true;
  };
  try {
    await waitFor("TiDB accepts connections", BOOT_MS, accepts, [{ process, log }]);
  } catch (error) {
    await process.kill();
    throw error;
  }
  const statusUrl = `http://${HOST}:${status}`;
  return { port, statusUrl, pid: process.pid, log, stop: () => process.stop() };
}

export function connect({ port }: Pick<Tidb, "port">, database = "test"): Promise<Connection> {
  return createConnection({ host: HOST, port, user: "root", database, charset: "utf8mb4_bin" });
}

/** Runs one statement. `latin1` returns the exact bytes of each value, one per character. */
export async function query(
  connection: Connection,
  sql: string,
  encoding: "utf8" | "latin1" = "utf8",
): Promise<Row[]> {
  const [rows] = await connection.query({
    sql,
    rowsAsArray: true,
    typeCast: (field) => field.buffer()?.toString(encoding) ?? null,
  });
  return Array.isArray(rows) ? (rows as unknown as Row[]) : [];
}
