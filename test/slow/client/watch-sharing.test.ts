import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { Timestamp } from "../../../engine/base/timestamp.ts";
import { Backoff } from "../../../client/core/calls/backoff.ts";
import { Cluster } from "../../../client/core/routing/cluster.ts";
import { type WatchEvent, Watches } from "../../../client/core/feed/watch.ts";
import type { Ports, Transport } from "../../../client/core/ports.ts";
import { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { withGrants } from "../../../sim/workloads/feed/grants.ts";
import { abandonLock } from "../../../sim/workloads/feed/writer.ts";
import { runFinisher } from "../../../sim/workloads/finisher.ts";
import { failureOf } from "../../../sim/workloads/library.ts";
import { suite } from "../../harness.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";

const test = suite("client: watches beside other work");

type Events = AsyncIterator<WatchEvent, void>;

const simulated = new SimulatedCluster("watch-sharing", 1);
const clusterOf = (ports: Ports): Cluster => new Cluster(ports, ["pd1:2379"], "transactional");

const keysOf = async (events: Events): Promise<string> =>
  (await events.next()).value!.changes.map(({ key }) => Buffer.from(key).toString()).join();

/** Moves the transaction safe point as far as barriers allow. */
async function collect(txn: TxnClient, ports: Ports): Promise<bigint> {
  const backoff = new Backoff(ports, Infinity, undefined);
  return clusterOf(ports).placement.advanceTransactions(backoff, Timestamp(await txn.timestamp()));
}

test("idle watches share one stream and one barrier, sleep, and close removes the barrier", () =>
  simulated.run(async (txn, ports) => {
    const counts = { streams: 0, sleeps: 0, barriers: new Set<string>() };
    const transport: Transport = {
      ...ports.transport,
      feed: (address) => ((counts.streams += 1), ports.transport.feed!(address)),
      pd(endpoint, call, options) {
        if (call.method === "SetGCBarrier") counts.barriers.add(call.request.barrierId);
        return ports.transport.pd(endpoint, call, options);
      },
    };
    const sleep: Ports["clock"]["sleep"] = (ms, signal) => (
      (counts.sleeps += 1),
      ports.clock.sleep(ms, signal)
    );
    const closed = { aborted: false };
    const cluster = clusterOf({ ...ports, transport, closed, clock: { ...ports.clock, sleep } });
    const watches = new Watches(cluster);
    const client = new TxnClient(cluster, watches);
    await txn.put("idle", "");
    await client.get("idle");
    const all = Array.from({ length: 30 }, (_, i) => client.watch({ prefix: `idle/${i}/` }));
    const firsts = all.map(keysOf);
    await ports.clock.sleep(2500, undefined);
    counts.sleeps = 0;
    const later = await txn.timestamp();
    await ports.clock.sleep(3000, undefined);
    assert.ok(counts.sleeps <= 4, `${counts.sleeps} timers were set`);
    await txn.put("idle/7/a", "v");
    const putAtMs = ports.clock.nowMs();
    assert.is(await firsts[7], "idle/7/a");
    assert.ok(ports.clock.nowMs() - putAtMs < 1500, "the change wakes its watch");
    assert.equal([counts.streams, counts.barriers.size], [1, 1]);
    assert.ok((await collect(txn, ports)) < later, "the watches hold the safe point");
    for (const first of firsts) void failureOf(first);
    closed.aborted = true;
    await watches.close();
    assert.ok((await collect(txn, ports)) > later, "the barrier is gone");
  }));

test("a watch that does not read, or is denied, neither delays nor ends the others", () =>
  simulated.run(async (txn, ports) => {
    const client = simulated.clientOf({ ...ports, transport: withGrants(ports.transport, ["s/"]) });
    const [slow, fast] = [
      client.watch({ prefix: "s/", bufferBytes: 2000 }),
      client.watch({ prefix: "s/" }),
    ];
    await txn.put("s/0", "v");
    assert.equal(await Promise.all([slow, fast].map(keysOf)), ["s/0", "s/0"]);
    assert.match((await failureOf(client.watch({ prefix: "t/" }).next()))?.message ?? "", "denied");
    const keys = Array.from({ length: 8 }, (_, i) => `s/${i + 1}`);
    for (const key of keys) {
      await txn.put(key, "v".repeat(300));
      await ports.clock.sleep(100, undefined);
    }
    for (const events of [fast, slow]) {
      for (const key of keys) assert.is(await keysOf(events), key);
      await events.return();
    }
  }));

test("the watch of a user with a prefix grant clears an abandoned lock", () =>
  simulated.run(async (txn, ports) => {
    runFinisher(simulated.world, ports);
    const client = simulated.clientOf({ ...ports, transport: withGrants(ports.transport, ["g/"]) });
    const events = client.watch({ prefix: "g/", from: await txn.timestamp() });
    await abandonLock({ cluster: clusterOf(ports), txn }, "g/", "1");
    await txn.put("g/1", "v");
    assert.is(await keysOf(events), "g/1");
    await events.return();
  }));

test("a watch that gets no barrier is told, and one that is too old does not affect the others", () =>
  simulated.run(async (txn, ports) => {
    const warnings: string[] = [];
    const warn = (text: string): void => void warnings.push(text);
    const old = await txn.timestamp();
    await collect(txn, ports);
    const client = simulated.clientOf({ ...ports, warn });
    const [expired, young] = [client.watch({ from: old }), client.watch({ progress: true })];
    const [failure, first] = await Promise.all([failureOf(expired.next()), young.next()]);
    assert.is(failure?.reason, "expired");
    assert.ok((await collect(txn, ports)) <= first.value!.commitTs);
    await young.return();
    assert.equal(warnings, []);

    const pd: Transport["pd"] = (endpoint, call, options) =>
      call.method === "SetGCBarrier"
        ? Promise.resolve({ ok: false, reason: "refused", code: 8, message: "no room" })
        : ports.transport.pd(endpoint, call, options);
    const refused = simulated.clientOf({ ...ports, warn, transport: { ...ports.transport, pd } });
    const events = refused.watch({ progress: true });
    await events.next();
    await events.return();
    assert.match(warnings.join(), /has no GC barrier.*no room$/);
  }));

/** It fills a request, so the next key goes in another. */
const LONG_VALUE = "v".repeat(16 << 10);

/** Delays the prewrites that begin with `key`. */
function slowPrewrites(ports: Ports, key: string, until: () => Promise<unknown>): TxnClient {
  const tikv: Transport["tikv"] = async (address, call, options) => {
    if (call.method === "KvPrewrite" && call.request.mutations[0]?.key === Key(key)) await until();
    return ports.transport.tikv(address, call, options);
  };
  return simulated.clientOf({ ...ports, transport: { ...ports.transport, tikv } });
}

test("a watch does not roll back a commit whose primary or secondary is slow", () =>
  simulated.run(async (txn, ports) => {
    const events = txn.watch({ prefix: "w/", from: await txn.timestamp() });
    for (const key of ["w/a", "w/b"]) {
      const writer = slowPrewrites(ports, key, () => ports.clock.sleep(5000, undefined));
      const transaction = await writer.begin({ lockTtlMs: 1000, onePC: false });
      for (const one of ["w/a", "w/b"]) await transaction.put(one, LONG_VALUE);
      assert.is((await Promise.all([keysOf(events), transaction.commit()]))[0], "w/a,w/b");
    }
    await events.return();
  }));

test("a commit that a reader has rolled back says so", () =>
  simulated.run(async (txn, ports) => {
    const read = (): Promise<unknown> =>
      ports.clock.sleep(100, undefined).then(() => txn.get("w/c"));
    const transaction = await slowPrewrites(ports, "w/a", read).begin({
      lockTtlMs: 200,
      onePC: false,
    });
    for (const key of ["w/a", "w/c"]) await transaction.put(key, LONG_VALUE);
    assert.match((await failureOf(transaction.commit()))?.message ?? "", "was rolled back");
  }));

test.run();
