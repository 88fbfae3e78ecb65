/** Uploads of files and batches restore the same keys. */
import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { buildTag, LATEST_LEVEL, OLDEST_LEVEL } from "../../../engine/base/features.ts";
import type { Run } from "../../../backup/core/ports.ts";
import { restoreBackup, type RestoreRequest } from "../../../backup/core/restore.ts";
import { randomOf } from "../../../sim/base/random.ts";
import { drawConditions } from "../../../sim/workloads/backup/host.ts";
import { suite } from "../../harness.ts";
import { entry, messageOf, pairsOf, writeBackup, YEAR_2200 } from "../../rig/backup/fixtures.ts";
import { Site } from "../../rig/backup/site.ts";

const test = suite("backup: ways to restore");
const v1 = new Site({});
const v2 = new Site({ pd: { "keyspace.pre-alloc": ["shop"] }, tikv: { "storage.api-version": 2 } });
const KEYS = "abcdefgh".split("");

/** The stores announce `level`. Returns the kinds of calls that have carried data. */
function observe(run: Run, level: number, spoilsFiles: boolean): ReadonlySet<string> {
  const { transport } = run.connect("raw", undefined).ports;
  const [pd, tikv] = [transport.pd.bind(transport), transport.tikv.bind(transport)];
  const ways = new Set<string>();
  transport.pd = async (address, call, options) => {
    const answer = await pd(address, call, options);
    if (answer.ok && answer.reply.method === "GetAllStores")
      for (const store of answer.reply.response.stores)
        Object.assign(store, { gitHash: buildTag(level) });
    return answer;
  };
  transport.tikv = (address, call, options) => {
    if (call.method === "KvImport" || call.method === "RawBatchPut") {
      const { request } = call;
      if (spoilsFiles) request.file?.content.fill(0);
      if (request.file !== undefined) ways.add("files");
      if (("pairs" in request ? request.pairs : request.mutations).length > 0) ways.add("batches");
    }
    return tikv(address, call, options);
  };
  return ways;
}

for (const [site, mode, level, expected] of [
  [v1, "transactional", LATEST_LEVEL, "files"],
  [v1, "transactional", OLDEST_LEVEL, "files,batches"],
  [v1, "raw", LATEST_LEVEL, "files"],
  [v1, "raw", OLDEST_LEVEL, "files,batches"],
  [v2, "raw", LATEST_LEVEL, "files"],
  [v2, "raw", LATEST_LEVEL, "files,batches"],
] as const) {
  const [apiVersion, keyspace] = site === v2 ? [2, "shop"] : [1, undefined];
  const name = `${mode} keys of API V${apiVersion} at level ${level}: ${expected}`;
  test(`a restore and its resumption write ${name}`, async () => {
    const entries = KEYS.map((key) => entry(key, key.repeat(9), site === v2 ? YEAR_2200 : 0));
    const fields = { mode, apiVersion, keyspace };
    const backup = await writeBackup(site.volume.directory(name), entries, fields);
    const prefix = Key(`${name}/`);
    const restore = (request: Partial<RestoreRequest>): Promise<unknown[]> =>
      site.run(async (run) => {
        const ways = observe(run, level, expected === "files,batches");
        const common = { chain: [backup], addPrefix: prefix, resume: true, verify: true } as const;
        const { keys, present } = await restoreBackup(run, { ...common, ...request });
        return [keys, present, [...ways].join()];
      });
    assert.equal(await restore({ range: { start: Key("d"), end: Key("g") } }), [3, 0, expected]);
    assert.equal(await restore({}), [5, 3, expected]);
    const found = await (mode === "raw"
      ? site.raw((client) => pairsOf(client.scan({ prefix })), keyspace)
      : site.txn((client) => pairsOf(client.scan({ prefix }))));
    assert.equal(
      found,
      KEYS.map((key) => `${prefix}${key}=${key.repeat(9)}`),
    );
    const other = await writeBackup(backup.directory, entries.with(4, entry("e", "other")), fields);
    assert.match(await messageOf(restore({ chain: [other] })), '/e" of the target is not from');
  });
}

test("a restore refuses a cluster below the oldest level before it writes", async () => {
  const backup = await writeBackup(v1.volume.directory("older"), [entry("a", "a")], {});
  await v1.run(async (run) => {
    const ways = observe(run, OLDEST_LEVEL - 1, false);
    const request = {
      chain: [backup],
      addPrefix: Key("older/"),
      resume: false,
      verify: true,
    } as const;
    const message = await messageOf(restoreBackup(run, request));
    assert.match(message, /store \d+ is at feature level 10.*upgrade or remove it/);
    assert.is(ways.size, 0);
  });
});

test("simulated runs combine every delay of writes with every set of stores that read", () => {
  const [random, host] = [randomOf("operation"), randomOf("host")];
  const drawn = Array.from({ length: 200 }, () => drawConditions(random, host));
  assert.is(new Set(drawn.map(({ writeMs, readers }) => `${writeMs} ${readers}`)).size, 9);
});

test.run();
