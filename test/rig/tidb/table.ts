/** A table with many rows. */
import type { Connection } from "mysql2/promise";
import { query } from "../../../bench/cluster/tidb.ts";

const LOAD_ROWS = 5000;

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
