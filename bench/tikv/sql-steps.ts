/** The steps that go through TiDB. Each round has a database with sysbench's table. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { connect, query, startTidb } from "../cluster/tidb.ts";
import type { Outcome, Step, Turn, Workload } from "./step.ts";

interface Sql extends AsyncDisposable {
  readonly port: number;
  readonly directory: string;
  run(text: string): Promise<unknown>;
}

/** Without TiDB's cache of results, each scan reaches the stores. */
const TIDB_TOML = "enable-telemetry = false\n[tikv-client.copr-cache]\ncapacity-mb = 0\n";

const tableOf = (round: number): string => `round${round}.sbtest1`;

async function sysbench(sql: Sql, database: string, args: readonly string[]): Promise<string> {
  const { stdout } = await promisify(execFile)(process.env["SYSBENCH"]!, [
    "--mysql-host=127.0.0.1",
    `--mysql-port=${sql.port}`,
    "--mysql-user=root",
    `--mysql-db=${database}`,
    "--rand-type=uniform",
    "--percentile=99",
    ...args,
  ]);
  return stdout;
}

const LOAD: Step<Sql> = {
  title: "load with an index, a row",
  kind: "needed",
  async run({ client }, { round, rows }) {
    await client.run(`create database round${round}`);
    await sysbench(client, `round${round}`, [`--table-size=${rows}`, "oltp_common", "prepare"]);
    return { count: rows };
  },
};

const oltp = (test: string, threads: number): Step<Sql> => ({
  title: `${test}, ${threads === 1 ? "1 caller" : `${threads} callers`}`,
  kind: "repeated",
  async run({ client }, { rows, seconds }) {
    const limits = [`--table-size=${rows}`, `--threads=${threads}`, `--time=${seconds}`];
    const report = await sysbench(client, "round0", [...limits, test, "run"]);
    const figure = (pattern: RegExp): number => Number(pattern.exec(report)![1]);
    return {
      count: figure(/transactions:\s+(\d+)/),
      failed: figure(/ignored errors:\s+(\d+)/),
      p99Ms: figure(/percentile:\s+([\d.]+)/),
    };
  },
});

const scan = (title: string, columns: string, rest: string = ""): Step<Sql> => ({
  title: `${title}, a row`,
  kind: "repeated",
  async run({ client }, { rows, seconds }) {
    let count = 0;
    for (const end = performance.now() + seconds * 1000; performance.now() < end; count += rows)
      await client.run(
        `select ${columns} from ${tableOf(0)} ignore index (k_1) where k > 0 ${rest}`,
      );
    return { count };
  },
});

const once = (title: string, text: (round: number, sql: Sql) => string): Step<Sql> => ({
  title: `${title}, a row`,
  kind: "each-round",
  run: async ({ client }, { round, rows }: Turn): Promise<Outcome> => {
    await client.run(text(round, client));
    return { count: rows };
  },
});

const backupOf = (round: number, { directory }: Sql): string =>
  `'local://${join(directory, `backup${round}`)}'`;

const BACKUP: Step<Sql> = {
  ...once("BACKUP", (round, sql) => `backup database round${round} to ${backupOf(round, sql)}`),
  kind: "needed",
};

/** It restores what `BACKUP` has written. */
const RESTORE: Step<Sql> = {
  title: "RESTORE, a row",
  kind: "each-round",
  async run({ client }, { round, rows }) {
    await client.run(`drop database round${round}`);
    await client.run(`restore database round${round} from ${backupOf(round, client)}`);
    return { count: rows };
  },
};

export const SQL: Workload<Sql> = {
  steps: [
    LOAD,
    scan("count", "count(*)"),
    scan("filter by LIKE", "count(*)", "and c like '%123%'"),
    scan("group by", "sum(k), max(pad)", "group by k % 100"),
    scan("top 10", "id, c", "order by c limit 10"),
    oltp("oltp_point_select", 32),
    oltp("oltp_read_only", 16),
    oltp("oltp_write_only", 16),
    oltp("oltp_read_write", 16),
    oltp("oltp_read_write", 1),
    once("ANALYZE", (round) => `analyze table ${tableOf(round)}`),
    once("ADD INDEX", (round) => `alter table ${tableOf(round)} add index (c)`),
    BACKUP,
    RESTORE,
    once("update of all", (round) => `update ${tableOf(round)} set pad = reverse(pad)`),
    once("deletion of all", (round) => `delete from ${tableOf(round)} where id > 0`),
  ],
  lacks: () => Promise.resolve(["TIDB_SERVER", "SYSBENCH"].find((name) => !process.env[name])),
  async connect({ endpoints }, _, directory) {
    const binary = process.env["TIDB_SERVER"]!;
    const tidb = await startTidb({ binary, directory, endpoints, config: TIDB_TOML });
    const connection = await connect(tidb);
    const run = (text: string): Promise<unknown> => query(connection, text);
    await run("set global tidb_enable_auto_analyze = off");
    const end = (): Promise<void> => connection.end().finally(() => tidb.stop());
    return { port: tidb.port, directory, run, [Symbol.asyncDispose]: end };
  },
};
