/**
 * TiCDC replicates from TiDB on three stores into TiDB on unistore. `TICDC` is the path of `cdc`;
 * `TICDC_ROWS` sizes the table of accounts.
 */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import * as assert from "uvu/assert";
import { freePorts } from "../../bench/cluster/ports.ts";
import { answersOk, flags, startProcess, waitFor } from "../../bench/cluster/processes.ts";
import { afterRun, skip, suite } from "../harness.ts";
import {
  deploy,
  type Deployment,
  session,
  type Session,
  startUnistore,
} from "../rig/tidb/fixture.ts";

const test = suite("tidb/ticdc");

const ROWS = Number(process.env["TICDC_ROWS"] ?? 20_000);
const BATCH = 1000;
const PATIENCE_MS = 600_000;
/** A commit in one phase, an asynchronous one, and one in two phases. */
const COMMITS = [
  "tidb_enable_1pc = 1",
  "tidb_enable_1pc = 0",
  "tidb_enable_1pc = 0, tidb_enable_async_commit = 0",
];

async function ticdcOn({ directory, cluster }: Deployment, file: string) {
  const [port] = await freePorts(1);
  const [addr, log] = [`127.0.0.1:${port}`, join(directory, "ticdc.log")];
  const pd = cluster.pds.map(({ address }) => `http://${address}`).join();
  const args = ["server", "--newarch", ...flags({ addr, pd, "data-dir": join(directory, "cdc") })];
  const start = async () => {
    const process = startProcess({ name: "ticdc", file, args, log });
    afterRun(() => process.kill());
    const until = (what: string, probe: () => Promise<boolean>) =>
      waitFor(what, PATIENCE_MS, probe, [{ process, log }]);
    await until("TiCDC serves", () => answersOk(`http://${addr}/api/v2/health`));
    return { process, until };
  };
  const changefeed = async (...more: string[]): Promise<string> => {
    const common = ["--changefeed-id=copy", `--server=http://${addr}`];
    for (let tries = 1; ; tries++) {
      try {
        return (await promisify(execFile)(file, ["cli", "changefeed", ...more, ...common])).stdout;
      } catch (error) {
        // TiCDC reports health before its coordinator has started.
        if (tries === 60 || !String(error).includes("not fully initialized")) throw error;
        await sleep(1000);
      }
    }
  };
  return { start, changefeed };
}

/** Transfers money, and writes, rewrites and deletes long values. Every seventh is rolled back. */
async function write(sql: Session, writer: number, tally: { commits: number; ends: boolean }) {
  await sql(`set ${COMMITS[writer % 3]}`);
  for (let i = 0; !tally.ends; i++) {
    const [from, to] = [(i * 7919 + writer) % ROWS, (i * 104_729 + 31 * writer + 1) % ROWS];
    const id = writer * 100 + (i % 50);
    try {
      await sql(i % 2 === 0 ? "begin pessimistic" : "begin optimistic");
      await sql(`update accounts set balance = balance - ${i % 9} where id = ${from}`);
      await sql(`update accounts set balance = balance + ${i % 9} where id = ${to}`);
      if (i % 3 === 0) await sql(`delete from notes where id = ${id}`);
      else await sql(`replace into notes values (${id}, ${i}, repeat(md5(${i}), ${i % 300}))`);
      await sql(i % 7 === 0 ? "rollback" : "commit");
      tally.commits += Number(i % 7 !== 0);
    } catch (error) {
      console.log(`writer ${writer}: ${String(error).slice(0, 160)}`);
      await sql("rollback");
    }
  }
}

test("the copy equals its source after splits, DDL, and kills of each store and of TiCDC", async () => {
  const file = process.env["TICDC"] || skip("TICDC is not set");
  const [deployment, sink] = await Promise.all([deploy({ stores: 3 }), startUnistore()]);
  const [sql, copy] = [await session("test", deployment.tidb), await session("test", sink)];
  const ticdc = await ticdcOn(deployment, file);
  let server = await ticdc.start();
  await ticdc.changefeed(
    "create",
    "--no-confirm",
    `--sink-uri=mysql://root@127.0.0.1:${sink.port}/`,
  );

  await sql("create table accounts (id int primary key, balance bigint, pad varchar(200))");
  await sql("create table notes (id int primary key, n int, body text, key (n))");
  for (let first = 0; first < ROWS; first += BATCH) {
    const ids = Array.from({ length: Math.min(BATCH, ROWS - first) }, (_, i) => first + i);
    await sql(
      `insert into accounts values ${ids.map((id) => `(${id}, 100, sha2(${id}, 512))`).join()}`,
    );
  }
  const tally = { commits: 0, ends: false };
  const writers = [0, 1, 2].map(async (i) =>
    write(await session("test", deployment.tidb), i, tally),
  );
  const awaitCommits = (): Promise<void> => {
    const wanted = tally.commits + 150;
    return server.until("transactions commit", async () => tally.commits >= wanted);
  };
  try {
    for (const [i, store] of deployment.cluster.stores.entries()) {
      await awaitCommits();
      await sql(`split table accounts between (0) and (${ROWS}) regions ${7 + 6 * i}`);
      await awaitCommits();
      await store.kill();
      await awaitCommits();
      await store.start();
    }
    await server.process.kill();
    await sql("alter table accounts add column owner int default 7");
    await sql("alter table accounts add index (balance)");
    await sql("create table archive like accounts");
    await sql("insert into archive select * from accounts");
    server = await ticdc.start();
    await awaitCommits();
  } finally {
    tally.ends = true;
    await Promise.all(writers);
  }

  const [now] = (await sql("show master status")).map(([, position]) => BigInt(position!));
  await server.until("the checkpoint passes the last commit", async () => {
    const state = await ticdc.changefeed("query", "--simple");
    return BigInt(/"checkpoint_tso": (\d+)/.exec(state)![1]!) > now!;
  });
  for (const table of ["accounts", "notes", "archive"]) {
    const rows = await sql(`select * from ${table} order by id`);
    assert.ok(rows.length > 0);
    assert.equal(await copy(`select * from ${table} order by id`), rows, table);
    await copy(`admin check table ${table}`);
  }
  const total = await copy("select count(*), sum(balance) from accounts use index (balance)");
  assert.equal(total, [[String(ROWS), String(100 * ROWS)]]);
  assert.match(await ticdc.changefeed("query", "--simple"), /"state": "normal"/);
  // TiCDC first sets it a minute after its start.
  await server.until("TiCDC holds a safe point", async () => {
    const reply = await fetch(`http://${deployment.cluster.endpoints}/pd/api/v1/gc/safepoint`);
    return /"ticdc-default-\d+"/.test(await reply.text());
  });
  console.log(`${tally.commits} transactions were replicated`);
  await server.process.stop();
  await Promise.all([deployment.stop(), sink.stop()]);
});

test.run();
