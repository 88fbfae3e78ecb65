/**
 * A sysbench database through `BACKUP` and `RESTORE`, and through the `br` program, in a directory
 * and in S3. `SYSBENCH` and `BR` are the paths of the programs; `BR_ROWS` sizes the two tables.
 */
import { execFile } from "node:child_process";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import * as assert from "uvu/assert";
import { type Cluster, startCluster } from "../../bench/cluster/rutile.ts";
import { connectRaw, connectTxn, type KeyValue } from "../../client/index.ts";
import { rocksdb, temporaryDirectory } from "../rig/br/rocksdb.ts";
import { startSeaweed } from "../rig/cluster/seaweed.ts";
import { afterRun, skip, suite } from "../harness.ts";
import { deploy, session } from "../rig/tidb/fixture.ts";

const test = suite("tidb/br");

// TiDB and BR inherit these, and so never look for credentials elsewhere.
Object.assign(process.env, { AWS_EC2_METADATA_DISABLED: "true", AWS_REGION: "us-east-1" });
const ROWS = Number(process.env["BR_ROWS"] ?? 20_000);
const TABLES = ["sbtest1", "sbtest2", "documents"];
const root = temporaryDirectory();

const program = (name: string): string => process.env[name] || skip(`${name} is not set`);
const run = (file: string, ...args: string[]): Promise<unknown> =>
  promisify(execFile)(file, args, { maxBuffer: 64 << 20, cwd: root });
const br = ({ endpoints }: Cluster, storage: string, args: string): Promise<unknown> =>
  run(
    program("BR"),
    ...args.split(" "),
    `--pd=${endpoints}`,
    `--storage=${storage}`,
    `--log-file=${join(root, "br.log")}`,
  );

async function timed(what: string, work: Promise<unknown>): Promise<void> {
  const start = performance.now();
  await work;
  console.log(`${what}: ${((performance.now() - start) / 1000).toFixed(1)} s`);
}

async function startStorage() {
  const { endpoint, bucket, credentials } = await startSeaweed();
  const keys = `access-key=${credentials.accessKeyId}&secret-access-key=${credentials.secretAccessKey}`;
  return {
    storeConfig: `[backup]\nallowed-storage = ["${root}", "s3://${bucket}/br?endpoint=${endpoint}"]\n`,
    places: (name: string): string[] => [
      `local://${root}/${name}`,
      `s3://${bucket}/br/${name}?endpoint=${endpoint}&region=us-east-1&force-path-style=true&${keys}`,
    ],
  };
}

async function startDatabase() {
  const sysbench = program("SYSBENCH");
  const { storeConfig, places } = await (storage ??= startStorage());
  const { cluster, tidb } = await deploy({ stores: 3, storeConfig });
  const sql = await session("test", tidb);
  await sql("create database shop");
  const target = `--mysql-host=127.0.0.1 --mysql-port=${tidb.port} --mysql-user=root --mysql-db=shop`;
  const load = (args: string): Promise<unknown> =>
    run(
      sysbench,
      ...`oltp_write_only ${target} --tables=2 --table-size=${ROWS} ${args}`.split(" "),
    );
  await load("prepare");
  // Values above 255 bytes go into files of their own.
  await sql("create table shop.documents (id int primary key, body text, key (body(8)))");
  await sql(
    "insert into shop.documents select id, repeat(c, id % 8) from shop.sbtest1 where id <= 3000",
  );
  await sql("split table shop.documents between (0) and (3000) regions 3");
  /** Checks the indexes, and returns a digest of all rows. */
  const contents = async (): Promise<unknown> => {
    const digests = [];
    for (const table of TABLES) {
      await sql(`admin check table shop.${table}`);
      const row = table === "documents" ? "id, body" : "id, k, c, pad";
      digests.push(
        await sql(`select count(*), bit_xor(crc32(concat_ws('|', ${row}))) from shop.${table}`),
      );
    }
    return digests;
  };
  return { cluster, sql, load, contents, places };
}

let storage: ReturnType<typeof startStorage> | undefined;
let database: ReturnType<typeof startDatabase> | undefined;

const sstFiles = (name: string): string[] =>
  readdirSync(join(root, name), { recursive: true, encoding: "utf8" })
    .filter((file) => file.endsWith(".sst"))
    .map((file) => join(root, name, file));

test("BACKUP, DROP, RESTORE and ADMIN CHECK TABLE", async () => {
  const { sql, contents, places } = await (database ??= startDatabase());
  const before = await contents();
  for (const place of places("sql")) {
    const kind = place.split(":")[0];
    await timed(`BACKUP to ${kind}`, sql(`backup database shop to '${place}' checksum = true`));
    await sql("drop database shop");
    await timed(
      `RESTORE from ${kind}`,
      sql(`restore database shop from '${place}' checksum = true`),
    );
    assert.equal(await contents(), before);
  }
  const files = sstFiles("sql");
  assert.ok(files.some((file) => file.endsWith("_default.sst")));
  for (const file of files) {
    assert.match(rocksdb("sst_dump", [`--file=${file}`, "--command=verify"]), "The file is ok");
  }
});

test("br restores a full and an incremental backup", async () => {
  program("BR");
  const { cluster, sql, load, contents, places } = await (database ??= startDatabase());
  const now = async (): Promise<string> => {
    await sql("begin");
    const [[timestamp] = []] = await sql("select @@tidb_current_ts");
    await sql("rollback");
    return timestamp!;
  };
  for (const [i, full] of places("full").entries()) {
    const [incremental, kind] = [places("incremental")[i]!, full.split(":")[0]];
    const base = await now();
    const cipher = i === 0 ? "" : ` --crypter.method=aes128-ctr --crypter.key=${"ab".repeat(16)}`;
    const writing = load("--events=300 --threads=2 --time=0 run");
    await timed(
      `br backup full to ${kind}`,
      br(cluster, full, `backup full --backupts=${base} --checksum=true${cipher}`),
    );
    await writing;
    await sql(`delete from shop.documents where id % 7 = ${i}`);
    const before = await contents();
    await br(cluster, incremental, `backup db --db=shop --lastbackupts=${base}${cipher}`);
    await sql("drop database shop");
    const restore = `restore full --with-sys-table=false --checksum=true${cipher}`;
    await timed(`br restore full from ${kind}`, br(cluster, full, restore));
    assert.not.equal(await contents(), before);
    await br(cluster, incremental, `restore db --db=shop${cipher}`);
    assert.equal(await contents(), before);
  }
});

test("RESTORE names a damaged file, and restores no row of any table", async () => {
  const { sql, places } = await (database ??= startDatabase());
  const [place] = places("damaged");
  await sql(`backup database shop to '${place}'`);
  await sql("drop database shop");
  const file = sstFiles("damaged")[0]!;
  const bytes = readFileSync(file);
  bytes[10]! ^= 1;
  writeFileSync(file, bytes);
  const outcome = await sql(`restore database shop from '${place}'`).catch(String);
  assert.match(String(outcome), `${file.split("/").at(-1)} is damaged`);
  for (const table of TABLES)
    assert.equal(await sql(`select count(*) from shop.${table}`), [["0"]]);
});

async function listed(pairs: AsyncIterable<KeyValue>): Promise<string[]> {
  const found: string[] = [];
  for await (const { key, value } of pairs) found.push(Buffer.concat([key, value]).toString());
  return found;
}

for (const mode of ["txn", "raw"] as const) {
  test(`br copies ${mode} data into another cluster`, async () => {
    program("BR");
    const { storeConfig, places } = await (storage ??= startStorage());
    const start = async () => {
      const config = storeConfig + (mode === "raw" ? "[storage]\nenable-ttl = true\n" : "");
      const plan = {
        pds: 1,
        stores: 1,
        storeConfig: config,
        directory: temporaryDirectory(),
      } as const;
      const cluster = await startCluster(plan);
      const [txn, raw] = [connectTxn(cluster.endpoints), connectRaw(cluster.endpoints)];
      const stop = (): Promise<void> => (txn.close(), raw.close(), cluster.stop());
      afterRun(stop);
      const read = async (): Promise<string[]> =>
        listed(mode === "raw" ? raw.client.scan() : (await txn.client.snapshot()).scan());
      return { cluster, txn: txn.client, raw: raw.client, read, stop };
    };
    const source = await start();
    const pairs = Array.from(
      { length: 2000 },
      (_, i) => [`key ${i}`, `${i} `.repeat(1 + (i % 99))] as const,
    );
    if (mode === "raw") await source.raw.batchPut(pairs, { ttlSeconds: 9000 });
    else
      await source.txn.transaction(async (txn) =>
        Promise.all(pairs.map(([key, value]) => txn.put(key, value))),
      );
    const expected = await source.read();
    assert.is(expected.length, pairs.length);
    const range = mode === "raw" ? " --format=raw --start=a --end=z" : "";
    for (const place of places(mode)) {
      await br(source.cluster, place, `backup ${mode}${range}`);
      const target = await start();
      await br(target.cluster, place, `restore ${mode}${range}`);
      assert.equal(await target.read(), expected);
      await target.stop();
    }
    await source.stop();
  });
}

test.run();
