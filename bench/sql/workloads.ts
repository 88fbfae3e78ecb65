/** The table and the statements of the SQL benchmark. */
import type { Connection } from "mysql2/promise";
import { query } from "../cluster/tidb.ts";

const LOAD_ROWS = 5000;

export const SCANS: Readonly<Record<"count" | "filtered sum" | "group by", string>> = {
  count: "select count(*) from t",
  "filtered sum": "select sum(k) from t where k between 250000 and 750000",
  "group by": "select g, count(*), sum(k) from t group by g order by g",
};

/** Sysbench's columns and one with 100 values. There is no index, so every scan reads the rows. */
export async function load(connection: Connection, rows: number): Promise<void> {
  const sql = (text: string): Promise<unknown> => query(connection, text);
  await sql("set global tidb_enable_auto_analyze = off");
  await sql("create table t (id int primary key, k int, g int, c char(120), pad char(60))");
  await sql("create table numbers (n int primary key)");
  await sql(
    `insert into numbers values ${Array.from({ length: LOAD_ROWS }, (_, n) => `(${n})`).join()}`,
  );
  for (let from = 0; from < rows; from += LOAD_ROWS) {
    await sql(`insert into t select id, id * 7919 % 1000000, id % 100,
      left(sha2(id, 512), 119), left(sha2(id, 256), 59)
      from (select n + ${from} as id from numbers where n < ${rows - from}) as ids`);
  }
  await sql("analyze table t");
}

/** Reads random rows on all connections while `goesOn`. Returns the latencies in milliseconds. */
export async function pointSelects(
  connections: readonly Connection[],
  rows: number,
  goesOn: (done: number) => boolean,
): Promise<number[]> {
  const latencies: number[] = [];
  await Promise.all(
    connections.map(async (connection) => {
      while (goesOn(latencies.length)) {
        const id = Math.floor(Math.random() * rows);
        const start = performance.now();
        const found = await query(connection, `select c from t where id = ${id}`);
        if (found.length !== 1) throw new Error(`row ${id} is missing`);
        latencies.push(performance.now() - start);
      }
    }),
  );
  return latencies;
}

/** The 99th percentile of one connection's point selects while another scans without pause. */
export async function latencyDuringScans(
  [scanner, reader]: readonly Connection[],
  rows: number,
  scans: number,
): Promise<number> {
  let isScanning = true;
  const scan = async (): Promise<void> => {
    for (let i = 0; i < scans; i++) await query(scanner!, SCANS["group by"]);
  };
  const [latencies] = await Promise.all([
    pointSelects([reader!], rows, () => isScanning),
    scan().finally(() => (isScanning = false)),
  ]);
  return latencies.sort((a, b) => a - b)[Math.floor(latencies.length * 0.99)]!;
}
