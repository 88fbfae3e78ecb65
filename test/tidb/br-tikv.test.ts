/**
 * The move of docs/operate/br.md, with the `br` program: from the real TiKV to Rutile, and back.
 */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import * as assert from "uvu/assert";
import { suite } from "../harness.ts";
import { temporaryDirectory } from "../rig/br/rocksdb.ts";
import { deploy, freshDatabase, type Session, session, sharedTikv } from "../rig/tidb/fixture.ts";
import { programOf } from "../rig/tikv-comparison/programs.ts";

const test = suite("tidb/br between TiKV and Rutile");
const root = temporaryDirectory();

interface Side {
  readonly pd: string;
  readonly sql: Session;
}

async function br({ pd }: Side, name: string, args: string): Promise<void> {
  const flags = [
    `--pd=${pd}`,
    `--storage=local://${root}/${name}`,
    `--log-file=${join(root, "br.log")}`,
  ];
  await promisify(execFile)(programOf("BR"), [...args.split(" "), ...flags], { cwd: root });
}

async function rowsOf({ sql }: Side): Promise<unknown> {
  await sql("admin check table moved.items");
  return sql("select * from moved.items order by id");
}

/** Takes a full backup, changes rows, and then takes an incremental one. */
async function move(from: Side, to: Side, name: string, change: number): Promise<void> {
  await from.sql("begin");
  const [[base] = []] = await from.sql("select @@tidb_current_ts");
  await from.sql("rollback");
  await br(from, `${name}-full`, `backup db --db=moved --backupts=${base} --checksum=true`);
  await br(to, `${name}-full`, "restore db --db=moved --checksum=true");
  assert.equal(await rowsOf(to), await rowsOf(from));
  await from.sql(`delete from moved.items where id % 7 = ${change}`);
  await from.sql(
    `update moved.items set owner = owner + 1, body = repeat('${name}', id % 200) where id % 5 = ${change}`,
  );
  await br(from, `${name}-later`, `backup db --db=moved --lastbackupts=${base}`);
  assert.not.equal(await rowsOf(to), await rowsOf(from));
  await br(to, `${name}-later`, "restore db --db=moved");
  assert.equal(await rowsOf(to), await rowsOf(from));
}

test("a database moves in both directions, by a full and an incremental backup", async () => {
  programOf("BR");
  const tikv = { pd: (await sharedTikv()).pd, sql: await freshDatabase("moved", "tikv") };
  const { cluster, tidb } = await deploy({
    storeConfig: `[backup]\nallowed-storage = ["${root}"]\n`,
  });
  const rutile = { pd: cluster.endpoints, sql: await session("test", tidb) };
  await tikv.sql(
    "create table items (id int primary key, owner int, body text, key (owner)) partition by hash (id) partitions 3",
  );
  const rows = Array.from(
    { length: 2000 },
    (_, id) => `(${id}, ${id % 97}, repeat(md5(${id}), ${id % 20}))`,
  );
  await tikv.sql(`insert into items values ${rows.join()}`);
  await move(tikv, rutile, "in", 1);
  await tikv.sql("drop database moved");
  await move(rutile, tikv, "out", 2);
});

test.run();
