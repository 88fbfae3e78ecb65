/** The orders in PostgreSQL, through `pg` and PostgreSQL's own commands. */
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { join } from "node:path";
import { Pool, type PoolClient, types } from "pg";
import { amended, COLUMNS, type Order, schemaOf, type Shape } from "./orders.ts";
import { AMEND, cellsOf, GET, INCREMENT, INSERT, SCANS, statementsOf, tableOf } from "./sql.ts";
import { literal, POSTGRES_CONNECTIONS, runProgram, runScript } from "./target.ts";
import type { Table, Target, TargetOf } from "./target.ts";

const FETCH = "FETCH 1000 rows";
const CHECK = `CREATE EXTENSION IF NOT EXISTS amcheck;
  SELECT bt_index_check('orders_reference_key', true), bt_index_check('by_customer', true)`;

types.setTypeParser(types.builtins.INT8, Number);

function tool(target: Target, name: string, ...args: string[]): Promise<string> {
  assert(target.type === "postgres");
  const { host, user, database } = target.connection;
  return runProgram(join(target.bin, name), ["-h", host!, "-U", user!, "-d", database!, ...args]);
}

const psql = (target: Target, ...commands: string[]): Promise<string> =>
  tool(target, "psql", "-XAt", "-v", "ON_ERROR_STOP=1", ...commands.flatMap((one) => ["-c", one]));

export async function postgresTable(target: TargetOf<"postgres">, shape: Shape): Promise<Table> {
  const pool = new Pool({ ...target.connection, max: POSTGRES_CONNECTIONS, idleTimeoutMillis: 0 });
  await pool.query(tableOf(shape));
  const schema = schemaOf(shape);
  const parse = (row: unknown): Order => schema.parse(row);
  const names = new Map<string, string>();
  const run = async (
    on: Pool | PoolClient,
    text: string,
    values: unknown[],
  ): Promise<unknown[]> => {
    const name = names.get(text) ?? names.set(text, `s${names.size}`).get(text)!;
    return (await on.query({ name, text, values })).rows as unknown[];
  };
  const transaction = async (body: (on: PoolClient) => Promise<unknown>): Promise<void> => {
    const on = await pool.connect();
    await on.query("BEGIN");
    await body(on);
    await on.query("COMMIT");
    on.release();
  };
  const insertMany = `INSERT INTO orders SELECT * FROM unnest(
    $1::${shape.key === "integer" ? "int" : "text"}[], $2::text[], $3::int[], $4::bigint[],
    $5::text[], $6::int[], $7::text[])`;
  const copyFrom = (path: string, to: Target): Promise<string> =>
    psql(to, tableOf(shape), `\\copy orders from '${path}' csv header`);
  const statements = statementsOf((text, ...values) => run(pool, text, values), parse);
  return {
    ...statements,
    remove: (range) => (range ? statements.remove(range) : pool.query("TRUNCATE orders")),
    insert(orders) {
      const rows = orders.map(parse);
      if (rows.length === 1) return run(pool, INSERT, cellsOf(rows[0]!));
      const columns = COLUMNS.map((name) => rows.map((row) => row[name]));
      return run(pool, insertMany, columns);
    },
    analyze: () => pool.query("VACUUM ANALYZE orders"),
    scan: (order, visit) =>
      transaction(async (on) => {
        await on.query(`DECLARE rows CURSOR FOR ${SCANS[order]}`);
        for (let page; (page = (await on.query(FETCH)).rows).length > 0;)
          for (const row of page) visit(parse(row));
      }),
    amend(id, isLocking) {
      if (!isLocking) return run(pool, INCREMENT, [id]);
      return transaction(async (on) => {
        const { placed, cents } = amended(parse((await run(on, `${GET} FOR UPDATE`, [id]))[0]));
        await run(on, AMEND, [placed, cents, id]);
      });
    },
    checkIndexes: () => pool.query(CHECK),
    close: () => pool.end(),
    backup: (path) => tool(target, "pg_dump", "-Fc", "-Z0", "-f", path),
    restore: (path, to) => tool(to, "pg_restore", path),
    unlocked: (work) => work(),
    newProcess: (id) =>
      runScript(`import pg from ${literal(createRequire(import.meta.url).resolve("pg"))};
        const db = new pg.Client(${literal(target.connection)});
        await db.connect();
        console.log((await db.query(${literal(GET)}, [${literal(id)}])).rows[0].reference);
        await db.end();`),
    commandGet: (id) => psql(target, `SELECT reference FROM orders WHERE id = '${id}'`),
    exportAll: (path) => psql(target, `\\copy orders to '${path}' csv header`),
    importAll: copyFrom,
    csvLoader: copyFrom,
    csvCommand: () => Promise.resolve(copyFrom),
  };
}
