/** Work on a whole cluster costs a few calls to PD and little waiting for each thousand regions. */
import { setImmediate } from "node:timers/promises";
import * as assert from "uvu/assert";
import { EMPTY_KEY } from "../../../engine/base/bytes.ts";
import { EVERYWHERE } from "../../../engine/base/range.ts";
import { Timestamp } from "../../../engine/base/timestamp.ts";
import { Backoff } from "../../../client/core/calls/backoff.ts";
import { ClusterData } from "../../../backup/core/cluster-data.ts";
import { gapsOf, byStart } from "../../../backup/core/manifest.ts";
import type { Run } from "../../../backup/core/ports.ts";
import { Cluster } from "../../../client/core/routing/cluster.ts";
import { collect, DEFAULT_PLAN } from "../../../client/core/gc/collector.ts";
import { followChanges } from "../../../client/core/feed/consumer.ts";
import { FeedInbox } from "../../../client/core/feed/inbox.ts";
import { runGcWorker } from "../../../client/core/gc/gc-worker.ts";
import type { Clock, FeedStream } from "../../../client/core/ports.ts";
import { RegionReadAhead } from "../../../client/core/routing/region-scan.ts";
import { Ending } from "../../../client/core/calls/signals.ts";
import { ChangeDataEvent } from "../../../engine/protocol/gen/cdcpb.ts";
import { GcModel, keyOfCell } from "../../../sim/parts/gc/model.ts";
import { suite } from "../../harness.ts";

const test = suite("client/many-regions");

const REGIONS = 2000;

class Rig {
  nowMs = 0;
  scans = 0;
  readonly model: GcModel;
  readonly cluster: Cluster;
  readonly #sleepers = new Map<() => void, number>();

  constructor(consecutive = 1, feed?: () => FeedStream) {
    const sleep: Clock["sleep"] = (ms, signal) =>
      new Promise((resolve) => {
        const wake = (): void => {
          this.#sleepers.delete(wake);
          signal?.removeEventListener("abort", wake);
          resolve();
        };
        this.#sleepers.set(wake, this.nowMs + ms);
        signal?.addEventListener("abort", wake);
        if (signal?.aborted === true) wake();
      });
    const clock = { nowMs: () => this.nowMs, sleep };
    this.model = new GcModel(clock, REGIONS, 20, consecutive);
    this.model.latencyMs = () => 30;
    const scanned = (): void => void (this.scans += 1);
    this.model.observer = { loadChanged: () => undefined, advanced: () => undefined, scanned };
    const transport = { ...this.model.transport, ...(feed && { feed }) };
    const ports = { transport, clock, random: { next: () => 0.5 }, log: undefined };
    this.cluster = new Cluster(ports, ["pd:1"], "transactional");
  }

  wait(ms: number): Promise<void> {
    return this.run(this.cluster.ports.clock.sleep(ms, undefined));
  }

  /** Advances the virtual time until `work` has ended. */
  async run<T>(work: Promise<T>): Promise<T> {
    const ended = work.then(() => true);
    while (!(await Promise.race([ended, setImmediate(false)]))) {
      this.nowMs = Math.min(...this.#sleepers.values());
      assert.ok(this.nowMs < 600_000, "the work ends");
      for (const [wake, atMs] of this.#sleepers) if (atMs <= this.nowMs) wake();
    }
    return work;
  }
}

test("GC takes under 0.3 ms for each region, even if a store leads many in a row", async () => {
  const rig = new Rig(64);
  await rig.run(collect(rig.cluster, DEFAULT_PLAN, undefined));
  assert.is(rig.scans, REGIONS);
  assert.ok(rig.nowMs < 0.3 * REGIONS, `${rig.nowMs} ms`);
  const { regions, keys } = rig.cluster;
  assert.is(regions.get(keys.regionKey(keyOfCell(REGIONS))), undefined, "it keeps no routes");
});

test("the worker repeats only a failed region, and none while a barrier holds GC", async () => {
  const rig = new Rig();
  const { model, cluster } = rig;
  model.broken.set(7, "damaged");
  model.barrier = 1n;
  const stop = new Ending();
  const seen: unknown[] = [];
  const report = (result: object): void => {
    seen.push([result instanceof Error, rig.scans, model.gcState.gcSafePoint > 1n]);
    if (seen.length === 2) model.broken.clear();
    if (seen.length === 3) model.barrier = undefined;
    if (seen.length === 4) stop.abort();
  };
  const member = { leads: () => true, scopes: () => [{}], wallMs: () => model.nowMs };
  await rig.run(runGcWorker({ cluster, plan: DEFAULT_PLAN, report, ...member }, stop));
  const failed = [true, REGIONS - 1, false];
  assert.equal(seen, [failed, failed, [false, REGIONS, false], [false, REGIONS, true]]);
});

test("GC fails within minutes if no region answers", async () => {
  const rig = new Rig();
  rig.model.latencyMs = () => 20_000;
  for (let cell = 0; cell < rig.model.cells; cell++) rig.model.broken.set(cell, "leaderless");
  const round = collect(rig.cluster, DEFAULT_PLAN, undefined);
  assert.match(await rig.run(round.then(() => "success", String)), "timed out");
  assert.ok(rig.nowMs < 180_000, `${rig.nowMs} ms`);
});

test("a backup is divided by region with a few lookups", async () => {
  const rig = new Rig();
  const run = { connect: () => rig.cluster, timeoutMs: 1000 } as unknown as Run;
  const scope = { ...EVERYWHERE, mode: "transactional", keyspace: undefined, cf: "" } as const;
  const ranges = await rig.run(new ClusterData(run, scope).byRegion([EVERYWHERE]));
  assert.equal([ranges.length, gapsOf(EVERYWHERE, ranges.sort(byStart))], [REGIONS, []]);
  assert.ok(rig.model.pdCalls <= 20, `${rig.model.pdCalls} calls`);
});

test("reading ahead waits for a region that PD does not know yet", async () => {
  const rig = new Rig();
  const { model, cluster } = rig;
  let index = 0;
  model.report(() => ++index % 100 === 0);
  void cluster.ports.clock.sleep(100, undefined).then(() => model.report());
  const regions = new RegionReadAhead(cluster);
  for (let start = EMPTY_KEY, i = 0; i < 300; i++) {
    const backoff = new Backoff(cluster.ports, 1000, undefined);
    const located = await rig.run(regions.locate(backoff, { start, end: EMPTY_KEY }));
    assert.is(located.start, start);
    start = located.end;
  }
});

/** Starts a feed of all regions. Each subscription adds a function that resolves its region. */
function startFeed(): { rig: Rig; resolvers: (() => void)[]; finish: () => Promise<void> } {
  const resolvers: (() => void)[] = [];
  const rig: Rig = new Rig(1, () => {
    const inbox = new FeedInbox();
    const send: FeedStream["send"] = ({ regionId, requestId }) => {
      const resolvedTs = { regions: [regionId], requestId, ts: 2n };
      resolvers.push(() => inbox.push(ChangeDataEvent.make({ resolvedTs }), () => undefined));
    };
    return { send, receive: () => inbox.receive(), cancel: () => undefined };
  });
  const feed = followChanges(rig.cluster, { ...EVERYWHERE, from: Timestamp(1n), previous: false });
  const first = feed.next();
  const finish = async (): Promise<void> => {
    assert.is(resolvers.length, REGIONS, "each region is subscribed once");
    for (const resolve of resolvers) resolve();
    assert.equal((await rig.run(first)).value, { type: "resolved", resolvedTs: 2n, commits: [] });
    await feed.return();
  };
  return { rig, resolvers, finish };
}

test("a feed subscribes with a few lookups, and checks a stall in parallel", async () => {
  const { rig, finish } = startFeed();
  await rig.wait(3500);
  assert.is(rig.scans, 1024);
  assert.ok(rig.model.pdCalls <= 50, `${rig.model.pdCalls} calls`);
  await finish();
});

test("a feed checks no stall while it catches up, and starts no call late in a check", async () => {
  const { rig, resolvers, finish } = startFeed();
  rig.model.latencyMs = () => 400;
  for (let i = 0; i < 5; i++) {
    await rig.wait(1000);
    resolvers[i]!();
  }
  assert.is(rig.scans, 0);
  await rig.wait(5000);
  assert.is(rig.scans, 4 * 32);
  await finish();
});

test.run();
