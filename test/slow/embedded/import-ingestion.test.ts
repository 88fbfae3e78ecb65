/** An import of ascending keys into a new embedded database ingests tables. */
import { hash } from "node:crypto";
import { spawnSync } from "node:child_process";
import { existsSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { ingestAscending } from "../../../cli/ctl/export/ingestion.ts";
import { Input } from "../../../cli/ctl/export/input.ts";
import { readBatches } from "../../../cli/ctl/export/reader.ts";
import { formatRecord } from "../../../cli/ctl/export/record.ts";
import { Key } from "../../../engine/base/bytes.ts";
import { EVERYWHERE } from "../../../engine/base/range.ts";
import { ClusterData } from "../../../backup/core/cluster-data.ts";
import { runOf } from "../../../embedded/backup.ts";
import { openDatabase } from "../../../embedded/database.ts";
import { isVacant } from "../../../embedded/restore.ts";
import { suite } from "../../harness.ts";
import { ctlWith } from "../../rig/cli/ctl-command.ts";
import { scratch } from "../../rig/embedded/databases.ts";

const test = suite("embedded: imports by ingestion");

const CLI = fileURLToPath(new URL("../../../cli/main.js", import.meta.url));
const ctl = (...args: string[]) =>
  spawnSync(process.execPath, [CLI, "ctl", ...args], { encoding: "utf8", maxBuffer: 1 << 26 });

/** 1.2 MB, of which each tenth key expires. */
const LINES = Array.from({ length: 3000 }, (_, i) =>
  formatRecord({
    key: Key(`\xff${10_000 + i}`),
    value: Buffer.from(String(i).repeat(110)),
    expiresAtMs: i % 10 === 0 ? 4e12 : 0,
  }),
);

function fileOf(lines: readonly string[]): string {
  const path = join(scratch(), "keys.jsonl");
  writeFileSync(path, lines.join("\n"));
  return path;
}

test("a new database appears with all keys, or not at all", () => {
  const path = join(scratch(), "new");
  const large = JSON.stringify({ key: "large", value: "v".repeat(9 << 20) });
  const refused = ctl("import", fileOf([large, ...LINES]), "--data-dir", path);
  assert.match(refused.stderr, /line 1: .*raft-entry-max-size.*nothing was imported/);
  assert.not.ok(existsSync(join(path, "store")));
  const expired = '{"key":"expired","value":"","expiresAtMs":1000000000000}';
  const { stdout } = ctl("import", fileOf([expired, ...LINES]), "--data-dir", path);
  assert.is(stdout, "imported 3,000 keys; 1 key had expired\n");
  assert.ok(readdirSync(join(path, "store")).some((name) => name.startsWith("table-")));
  const text = `${LINES.join("\n")}\n`;
  const digest = `{"sha256":"${hash("sha256", text)}","range":["",""]}\n`;
  assert.is(ctl("export", "-", "--data-dir", path).stdout, text + digest);
});

test("a name that is no directory creates no folder", async () => {
  await ctlWith("--data-dir", "").says(`import ${fileOf(LINES)}`, /^2 .*directory is empty/);
  assert.not.ok(isVacant(":memory:"));
  assert.not.ok(existsSync("restoring"));
});

test("several uploads and regions together hold every pair", async () => {
  const { cluster, database } = await openDatabase(":memory:", {});
  const input = new Input(fileOf(LINES), "key", readBatches);
  try {
    const run = runOf(() => cluster, {});
    const sizes = { ...run.sizes, fileBytes: 1, uploadBytes: 300_000, regionBytes: 600_000 };
    const scope = {
      ...EVERYWHERE,
      mode: "transactional",
      keyspace: undefined,
      cf: "default",
    } as const;
    const data = new ClusterData({ ...run, sizes }, scope);
    for await (const _ of input.read());
    await ingestAscending(data, input.again("importing"));
    const found: string[] = [];
    for await (const page of data.scan(EVERYWHERE, await data.now()))
      for (const { key, value, expiresAt } of page)
        found.push(formatRecord({ key, value: value!, expiresAtMs: expiresAt }));
    assert.equal(found, LINES);
    assert.ok((await data.byRegion([EVERYWHERE])).length > 1);
  } finally {
    input.close();
    await database.close();
  }
});

test.run();
