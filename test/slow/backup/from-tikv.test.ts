/** Backups of a cluster whose PD and stores answer as those of version 8.5.8 do. */
import * as assert from "uvu/assert";
import { takeBackup } from "../../../backup/core/backup.ts";
import { followBackup } from "../../../backup/core/follow.ts";
import type { Run } from "../../../backup/core/ports.ts";
import { restoreBackup } from "../../../backup/core/restore.ts";
import { newMark } from "../../../backup/node/save.ts";
import { GcHolds } from "../../../client/core/feed/gc-hold.ts";
import { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { EMPTY_KEY, keyFromBytes } from "../../../engine/base/bytes.ts";
import { UNIMPLEMENTED } from "../../../engine/protocol/status.ts";
import { suite } from "../../harness.ts";
import { messageOf } from "../../rig/backup/fixtures.ts";
import { Site } from "../../rig/backup/site.ts";

const test = suite("backup: from TiKV");

const [source, target] = [new Site({}), new Site({})];
const COMMIT = "a".repeat(40);

/** Changes the answers of PD, and records the service safe points that are set. */
class OlderPd {
  readonly points: { readonly id: string; readonly ttl: bigint }[] = [];
  leastServicePoint = 0n;
  /** PD's answer for the GC safe point. Like TiKV's, the stores serve reads below it. */
  collectedTo = 0n;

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

test.run();
