/** Backups of a cluster whose PD and stores answer as those of version 8.5.8 do. */
import * as assert from "uvu/assert";
import { takeBackup } from "../../../backup/core/backup.ts";
import { followBackup } from "../../../backup/core/follow.ts";
import type { Run } from "../../../backup/core/ports.ts";
import { restoreBackup } from "../../../backup/core/restore.ts";
import { newMark } from "../../../backup/node/save.ts";
import { type DataSet, withClusterDataSet } from "../../../cli/ctl/export/data-set.ts";
import { RawClient } from "../../../client/core/raw/raw-client.ts";
import { GcHolds } from "../../../client/core/feed/gc-hold.ts";
import { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { EMPTY_KEY, Key, keyFromBytes } from "../../../engine/base/bytes.ts";
import { EVERYWHERE } from "../../../engine/base/range.ts";
import { KeyError } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { UNIMPLEMENTED } from "../../../engine/protocol/status.ts";
import { suite } from "../../harness.ts";
import { messageOf } from "../../rig/backup/fixtures.ts";
import { Site } from "../../rig/backup/site.ts";

const test = suite("backup: from TiKV");

const [source, target] = [new Site({}), new Site({})];
const COMMIT = "a".repeat(40);
const RAW_ONLY =
  "Error(ApiVersionNotMatched { cmd: batch_get, storage_api_version: V1ttl, req_api_version: V1 })";

/** Changes the answers of PD, and records the service safe points that are set. */
class OlderPd {
  readonly points: { readonly id: string; readonly ttl: bigint }[] = [];
  leastServicePoint = 0n;
  /** PD's answer for the GC safe point. Like TiKV's, the stores serve reads below it. */
  collectedTo = 0n;
  /** The stores have `storage.enable-ttl`. */
  hasTtl = false;

  run<T>(work: (run: Run) => Promise<T>): Promise<T> {
    return source.run((run) => {
      const { transport } = run.connect("transactional", undefined).ports;
      const ask = transport.pd.bind(transport);
      transport.pd = async (endpoint, call, options) => {
        if (/GCBarrier$|^GetGCState$/.test(call.method))
          return { ok: false, reason: "refused", code: UNIMPLEMENTED, message: "unknown method" };
        if (call.method === "UpdateServiceGCSafePoint")
          this.points.push({ id: keyFromBytes(call.request.serviceId), ttl: call.request.ttl });
        const answer = await ask(endpoint, call, options);
        if (!answer.ok) return answer;
        const { method, response } = answer.reply;
        const change = (fields: object): unknown => Object.assign(response, fields);
        if (method === "GetStore") change({ store: { ...response.store, gitHash: COMMIT } });
        if (method === "GetAllStores")
          change({ stores: response.stores.map((store) => ({ ...store, gitHash: COMMIT })) });
        if (method === "GetGCSafePoint") change({ safePoint: this.collectedTo });
        if (method === "UpdateServiceGCSafePoint") change({ minSafePoint: this.leastServicePoint });
        return answer;
      };
      const send = transport.tikv.bind(transport);
      transport.tikv = async (address, call, options) => {
        assert.ok(this.hasTtl || call.method !== "RawGetKeyTTL", "this call ends a TiKV process");
        const answer = await send(address, call, options);
        if (this.hasTtl && answer.ok && call.method === "KvBatchGet")
          Object.assign(answer.reply.response, { error: KeyError.make({ abort: RAW_ONLY }) });
        return answer;
      };
      return work(run);
    });
  }
}

const requestFor = (path: string) => ({
  directory: source.volume.directory(path),
  bases: [],
  mark: newMark(),
  resume: false,
  verify: false,
});

const KEYS = ["a=1", "b=2", "c=3", "d=4", "e=5"];

test("a backup holds GC back with a service safe point, and restores into Rutile", async () => {
  await source.write(KEYS);
  const pd = new OlderPd();
  const chain = await pd.run((run) => takeBackup(run, requestFor("whole")));
  const id = `rutile-backup-${chain[0].id}`;
  assert.equal(pd.points, [
    { id, ttl: 600n },
    { id, ttl: 0n },
  ]);
  await target.restore(chain);
  assert.equal(await target.read(""), KEYS);
});

test("a backup fails if PD ignores its safe point, or if GC passes it all the same", async () => {
  for (const field of ["leastServicePoint", "collectedTo"] as const) {
    const pd = new OlderPd();
    pd[field] = 1n << 62n;
    const message = await messageOf(pd.run((run) => takeBackup(run, requestFor(field))));
    assert.match(message, /GC safe point|garbage/, field);
    assert.not.ok(source.volume.files(field).has("manifest.json"), field);
  }
});

test("a watch holds GC back with a service safe point", async () => {
  const pd = new OlderPd();
  await pd.run(async (run) => {
    const holds = new GcHolds(run.connect("transactional", undefined));
    const hold = holds.add(60_000);
    await holds.move(
      hold,
      await new TxnClient(run.connect("transactional", undefined)).timestamp(),
    );
    await holds.release(hold);
  });
  assert.equal(
    pd.points.map(({ id, ttl }) => [id.startsWith("watch-"), ttl]),
    [
      [true, 60n],
      [true, 0n],
    ],
  );
});

test("what cannot work with TiKV names it, and the way that works", async () => {
  const refusal = (work: (run: Run) => Promise<unknown>): Promise<string> =>
    messageOf(new OlderPd().run(work));
  const raw = await refusal((run) => takeBackup(run, { ...requestFor("raw"), mode: "raw" }));
  assert.match(raw, /is TiKV.*ctl export --raw/);
  const log = await refusal((run) => followBackup(run, requestFor("log") as never));
  assert.match(log, /is TiKV.*incremental backups/);
  const chain = await source.backup("own", {});
  const request = { chain, addPrefix: EMPTY_KEY, resume: false, verify: false };
  assert.match(await refusal((run) => restoreBackup(run, request)), /is TiKV.*ctl import/);
});

test("a raw export or import is refused if TiKV would drop expiry times", async () => {
  const pd = new OlderPd();
  const withRaw = <T>(work: (data: DataSet) => Promise<T>): Promise<T> =>
    pd.run((run) => withClusterDataSet(run, { raw: true }, EVERYWHERE, work));
  const exported = async (data: DataSet): Promise<string[]> =>
    (await Array.fromAsync(data.scan(await data.now()))).flat().map(({ key }) => key);
  const pair = { key: Key("session"), value: Uint8Array.of(1), expiresAtMs: 0, line: 1 };
  await withRaw((data) => data.probe(pair).then(() => data.write([pair], true)));
  assert.equal(await withRaw(exported), ["session"]);
  pd.hasTtl = true;
  assert.match(await messageOf(withRaw(exported)), /TiKV with storage.enable-ttl.*br backup raw/);
  const expiring = withRaw((data) => data.probe({ ...pair, expiresAtMs: 2 ** 42 }));
  assert.match(await messageOf(expiring), /is TiKV.*without its expiry/);
});

/** The TTLs of a key and of an absent one, and the calls that the stores got for them. */
async function askTtls(run: Run, hidesFirstStore = false): Promise<unknown[]> {
  await new RawClient(run.connect("raw", undefined)).put("lasting", "v");
  const cluster = run.connect("raw", undefined);
  const { transport } = cluster.ports;
  const [ask, send] = [transport.pd.bind(transport), transport.tikv.bind(transport)];
  const methods: string[] = [];
  let hides = hidesFirstStore;
  transport.pd = async (endpoint, call, options) => {
    const answer = await ask(endpoint, call, options);
    if (hides && answer.ok && answer.reply.method === "GetStore") {
      const { response } = answer.reply;
      Object.assign(response, { store: { ...response.store, address: "" } });
      hides = false;
    }
    return answer;
  };
  transport.tikv = (address, call, options) => {
    methods.push(call.method);
    return send(address, call, options);
  };
  const client = new RawClient(cluster);
  const ttls = [await client.ttl("lasting"), await client.ttl("absent")];
  assert.is(hides, false);
  return [...ttls, methods.join(" ")];
}

test("the client asks TiKV once whether keys can expire, and sends RawGetKeyTTL only then", async () => {
  const pd = new OlderPd();
  assert.equal(await pd.run(askTtls), [0, undefined, "KvBatchGet RawGet RawGet"]);
  pd.hasTtl = true;
  assert.equal(await pd.run(askTtls), [0, undefined, "KvBatchGet RawGetKeyTTL RawGetKeyTTL"]);
});

test("the client does not ask Rutile that, even if the first store has no address", async () => {
  for (const hides of [false, true]) {
    const asked = await source.run((run) => askTtls(run, hides));
    assert.equal(asked, [0, undefined, "RawGetKeyTTL RawGetKeyTTL"]);
  }
});

test("a keyspace of TiKV is refused without a claim about its API version", async () => {
  const opened = new OlderPd().run((run) =>
    withClusterDataSet(run, { keyspace: "a" }, EVERYWHERE, () => Promise.resolve()),
  );
  assert.match(await messageOf(opened), /is TiKV, whose keyspaces/);
});

test.run();
