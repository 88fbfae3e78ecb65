/** The dashboard's replies, from the real placement core with modelled stores. */
import { survivalText } from "../../../engine/placement/admin/redundancy/survival.ts";
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { borderAt, Model } from "../../rig/placement/model.ts";
import { EMPTY_KEY, hex, Key } from "../../../engine/base/bytes.ts";
import {
  LoadReport,
  PeerStat,
  QueryStats,
  StoreHeartbeatRequest,
  StoreStats,
} from "../../../engine/protocol/gen/pdpb.ts";
import {
  NO_LEADER,
  NO_OPERATOR,
  OPERATOR_TIMED_OUT,
  SILENT_STORE,
} from "../../../engine/base/problems.ts";
import { encodeMemcomparable } from "../../../engine/base/memcomparable.ts";
import { noteProblem } from "../../../engine/placement/schedule/context.ts";
import { isUnavailable } from "../../../server/dashboard/health.ts";
import { HeatHistory, SAMPLE_MS, WINDOWS } from "../../../server/dashboard/heat-history.ts";
import { project } from "../../../server/dashboard/heat-sample.ts";
import type { Axis, Sample } from "../../../server/dashboard/heat-sample.ts";
import { bordersAmong } from "../../../server/dashboard/key-samples.ts";
import { overviewOf } from "../../../server/dashboard/overview.ts";
import { listRegions } from "../../../server/dashboard/regions.ts";
import { decodeBorder } from "../../../server/dashboard/text.ts";
import { TrafficMeter } from "../../../server/dashboard/traffic.ts";
import { suite } from "../../harness.ts";

const test = suite("server/dashboard");

/** Only the last region has replicas on both stores 3 and 4. */
function modelOf(regions: number): Model {
  const model = new Model({ schedulers: [], storeDisconnectedMs: 4000 });
  for (let i = 0; i < 4; i++) model.addStore();
  model.createRegions(
    regions,
    () => 100,
    (i) => (i === regions - 1 ? [1, 3, 4] : [1, 2, 3]),
  );
  return model;
}

const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);
const axisOf = (starts: readonly string[]): Axis => ({
  starts: starts.map(Key),
  ids: [...starts.keys()],
});
const sampleOf = (i: number, { starts }: Axis, reads: number): Sample => ({
  startMs: i * SAMPLE_MS,
  endMs: (i + 1) * SAMPLE_MS,
  ranges: starts.map((start) => ({ start, load: [reads, 0, 0, 0, 0] })),
  keys: { reads: [], writes: [] },
});

test("health follows the stores, and replies stay small at 12,000 regions", async () => {
  const model = modelOf(12_000);
  const lose = (store: number): ReturnType<typeof overviewOf> => {
    model.stores[store - 1]!.alive = false;
    model.run(4500);
    return overviewOf(model.member.context, []);
  };
  const unreported = await overviewOf(model.member.context, []);
  assert.is(unreported.health.problems[0], "store 1 at store1:20001: no heartbeat yet");
  model.run(500);
  const before = await overviewOf(model.member.context, []);
  assert.equal(before.health, { status: "healthy", problems: [] });
  assert.equal((await lose(4)).health, {
    status: "degraded",
    problems: ["store 4 at store4:20004: disconnected", "1 region with a replica down"],
  });
  const overview = await lose(3);
  const { count, rows } = overview.unhealthyRegions;
  assert.equal([overview.health.status, count, rows.length], ["unavailable", 12_000, 50]);
  assert.equal(
    [rows[0]?.start, rows[0]?.problems],
    ["0011999 (raw: 0011999…)", ["no-quorum", "down-peer"]],
  );
  assert.ok(JSON.stringify(overview).length < 20_000);
  const filter = { start: EMPTY_KEY, store: undefined, unhealthy: true, limit: 1e9 };
  const page = await listRegions(model.member.context, filter);
  assert.equal([page.regions.length, page.next], [10_000, hex(borderAt(10_000))]);
  assert.is((await listRegions(model.member.context, { ...filter, store: 4 })).regions.length, 1);
});

test("a store that sends heartbeats is named if its peers cannot reach it, or its disk is full", async () => {
  const model = modelOf(3);
  model.run(500);
  const { member } = model;
  const heartbeat = (storeId: number, available: number, problems: string[]): void => {
    const stats = StoreStats.make({ storeId, capacity: 2 ** 40, available });
    const request = StoreHeartbeatRequest.make({ header: member.header, stats, problems });
    member.send("StoreHeartbeat", request, () => undefined);
  };
  model.stores[0]!.heartbeatAtMs = model.stores[1]!.heartbeatAtMs = Number.POSITIVE_INFINITY;
  heartbeat(1, 2 ** 40, [`${SILENT_STORE}: store 3: cut off`]);
  heartbeat(2, 0, []);
  model.run(100);
  const { health, stores } = await overviewOf(member.context, []);
  assert.equal(health, {
    status: "degraded",
    problems: [
      "store 2 at store2:20002: disk full, low space",
      "store 3 at store3:20003: does not answer other stores",
    ],
  });
  assert.equal(
    stores.rows.filter(isUnavailable).map(({ id }) => id),
    [2, 3],
  );
});

test("a hot region among 10,000 keeps its rate, and unlisted load is spread", async () => {
  const { member, regions } = modelOf(10_000);
  const { registry } = member.context.leadership;
  const idAt = (rank: number): number => regions[rank]!.region.id;
  const rates = Array.from({ length: 128 }, (_, i) => (i === 100 ? 5000 : 2));
  const total = sum(rates) + 10_000 - 128;
  const stats = StoreStats.make({
    storeId: 1,
    interval: { startTimestamp: 7, endTimestamp: 10 },
    queryStats: QueryStats.make({ put: 3 * total }),
    peerStats: rates.map((rate, i) =>
      PeerStat.make({ regionId: idAt(70 * i), queryStats: QueryStats.make({ put: 3 * rate }) }),
    ),
  });
  const [meter, history] = [new TrafficMeter(), new HeatHistory()];
  // One or two heartbeats for each sample, then none.
  for (let i = 0; i < 13; i++) {
    const heartbeats = i < 12 ? 1 + (i % 2) : 0;
    for (let n = 0; n < heartbeats; n++)
      meter.record(StoreHeartbeatRequest.make({ stats }), registry, i * SAMPLE_MS);
    const { ranges, keys, axis } = await meter.sample(registry, i * SAMPLE_MS);
    assert.ok(ranges.length <= 256);
    history.add({ startMs: i * SAMPLE_MS, endMs: (i + 1) * SAMPLE_MS, ranges, keys }, axis);
  }
  const query = { metric: "writes", window: "2h" } as const;
  const { rows, columns } = await history.heatMap(query, "raw");
  assert.equal([rows.length, ...columns.map(({ values }) => sum(values))], [127, total, 0]);
  const zoomed = await history.heatMap(
    { ...query, from: borderAt(6999), to: borderAt(7002) },
    "raw",
  );
  assert.equal(zoomed.columns[0]?.values.map(Math.round), [1, 5000, 1]);
  assert.is(zoomed.rows[1]?.start, "0007000…");
  const sizes = await history.heatMap({ metric: "size", window: "10m" }, "raw");
  assert.is(sum(sizes.columns[0]!.values), 10_000 * 100 * 2 ** 20);
});

test("splits and merges keep the total of an old sample", async () => {
  const anyAxis = fc.subarray(["a", "b", "c", "d", "e", "f"]).map((keys) => axisOf(["", ...keys]));
  const reads = (old: Axis, now: Axis): number[] =>
    project(sampleOf(0, old, 420), now, [...now.ids, now.ids.length]).map(([value]) => value!);
  await fc.assert(
    fc.property(
      anyAxis,
      anyAxis,
      (old, now) => Math.round(sum(reads(old, now))) === 420 * old.ids.length,
    ),
  );
  assert.equal(reads(axisOf(["", "c", "d"]), axisOf(["", "b", "c"])), [210, 210, 840]);
});

test("history is bounded by time and by the size of its keys", async () => {
  const history = new HeatHistory();
  const axis = axisOf(["", "a"]);
  for (let i = 0; i < 144 * 130; i++) history.add(sampleOf(i, axis, 2 * (i % 2)), axis);
  const seen = [];
  for (const window of WINDOWS) {
    const { columns } = await history.heatMap({ metric: "reads", window }, "raw");
    const minutes = (columns.at(-1)!.endMs - columns[0]!.startMs) / 60_000;
    seen.push([columns.length, minutes, columns[0]!.values[0]]);
  }
  assert.equal(seen, [
    [120, 10, 0],
    [120, 120, 1],
    [120, 1440, 1],
  ]);
  const long = axisOf(Array.from({ length: 256 }, (_, i) => String(100 + i).padEnd(8192, "\0")));
  const other = new HeatHistory();
  for (let i = 0; i < 10; i++) other.add(sampleOf(i, long, 1), long);
  const map = await other.heatMap({ metric: "reads", window: "10m" }, "raw");
  assert.is(map.columns.length, 4);
  assert.ok(JSON.stringify(map).length < 180_000);
});

test("a store's wrong clock is a warning, and a problem if its raw values expire", async () => {
  const model = modelOf(3);
  model.run(500);
  const { member } = model;
  model.stores[0]!.heartbeatAtMs = Number.POSITIVE_INFINITY;
  const report = async (off: number): Promise<string> => {
    const endTimestamp = Math.floor(member.context.now.wallMs / 1000) + off;
    const interval = { startTimestamp: endTimestamp, endTimestamp };
    const stats = StoreStats.make({ storeId: 1, capacity: 2 ** 40, available: 2 ** 40, interval });
    const request = StoreHeartbeatRequest.make({ header: member.header, stats });
    member.send("StoreHeartbeat", request, () => undefined);
    model.run(3000);
    const { health, warnings = [] } = await overviewOf(member.context, []);
    return [health.status, ...warnings].join();
  };
  assert.match(await report(600), /^healthy,the clock of store 1 is (599|600) s ahead of PD's/);
  assert.match(await report(-60), /^healthy,the clock of store 1 is 6[01] s behind PD's/);
  assert.is(await report(-4), "healthy");
});

test("advice about load names the remedy, leaves the cluster healthy, and ends with its cause", async () => {
  const model = modelOf(3);
  model.run(500);
  const { member } = model;
  model.stores[0]!.heartbeatAtMs = Number.POSITIVE_INFINITY;
  const report = async (fields: Partial<LoadReport>): Promise<string> => {
    const stats = StoreStats.make({ storeId: 1, capacity: 2 ** 40, available: 2 ** 40 });
    const request = StoreHeartbeatRequest.make({
      header: member.header,
      stats,
      load: LoadReport.make(fields),
    });
    member.send("StoreHeartbeat", request, () => undefined);
    model.run(100);
    const { health, warnings = [] } = await overviewOf(member.context, []);
    assert.equal(health, { status: "healthy", problems: [] });
    return warnings.join("\n");
  };
  const calm = { seconds: 30, admitted: 900, refused: 3, waitMs: 5 };
  assert.match(
    await report({ admission: { ...calm, waitMs: 250 } }),
    /store 1 .* 250 ms. Add stores/,
  );
  const admission = { ...calm, refused: 300 };
  assert.match(
    await report({ admission }),
    /refused or dropped 300 of 1,200 requests.*priority: "low"/,
  );
  const [row] = (await overviewOf(member.context, [])).stores.rows;
  assert.equal([row?.waitMs, row?.refusedPerSecond], [5, 10]);
  assert.is(await report({ admission: calm }), "");
  assert.match(await report({ needsCores: true }), /store 1 is saturated, .* --stores auto$/);

  const hot = {
    regionId: 7,
    key: encodeMemcomparable(Key("count\x1b")),
    isSequence: false,
    isRawPrefix: false,
  };
  assert.match(await report({ hotspots: [hot] }), "hot key count\\x1b in region 7");
  assert.not.match(await report({ hotspots: [hot], admission }), "Add stores");
  const prefix = { ...hot, key: Key("sessions/1"), isRawPrefix: true };
  assert.match(await report({ hotspots: [prefix] }), /like sessions.*first eight bytes/);
  const sequence = { ...hot, key: Key("log/".repeat(2000)), isSequence: true };
  const many = await report({ hotspots: Array.from({ length: 100 }, () => sequence) });
  assert.match(many, /ascending .* near log.*shard number\n24 more hotspots$/);
  assert.ok(many.length < 3000);

  const filter = { start: EMPTY_KEY, store: undefined, unhealthy: false, limit: 1 };
  const { id } = (await listRegions(member.context, filter)).regions[0]!;
  assert.match(
    await report({
      unsplittableRegions: [id, 9999].map((regionId) => ({ regionId, key: hot.key })),
    }),
    /^region \d+ is too large \(100.0 MiB\).* key count.*gc.life-time.*$/,
  );
  model.run(4500);
  assert.is((await overviewOf(member.context, [])).warnings, undefined, "the store is silent");
});

test("a report about a failed store, or about the past, is not listed as a problem", async () => {
  const model = modelOf(3);
  model.stores[3]!.alive = false;
  model.run(4500);
  const { member } = model;
  const stats = StoreStats.make({ storeId: 1, capacity: 2 ** 40, available: 2 ** 40 });
  const problems = [3, 4].map((id) => `a peer stays pending: region 9: store ${id} is slow`);
  const request = StoreHeartbeatRequest.make({ header: member.header, stats, problems });
  model.stores[0]!.heartbeatAtMs = Number.POSITIVE_INFINITY;
  member.send("StoreHeartbeat", request, () => undefined);
  model.run(100);
  const { context } = member;
  const subject = `region ${model.regions[0]!.region.id}`;
  for (const message of [OPERATOR_TIMED_OUT, NO_OPERATOR])
    noteProblem(context, { message, subject, cause: "some cause", graceMs: 0 });
  const { health, warnings } = await overviewOf(context, []);
  assert.equal(health.problems, [
    "store 4 at store4:20004: disconnected",
    "1 region with a replica down",
    `store 1: ${problems[0]}`,
  ]);
  assert.equal(warnings, [`${OPERATOR_TIMED_OUT}: ${subject}: some cause`]);
});

test("data does not count as served if its stores reach PD, but elect no leader", async () => {
  const model = modelOf(3);
  model.run(500);
  const { member } = model;
  const afterReportOf = async (storeId: number): Promise<string | undefined> => {
    const stats = StoreStats.make({ storeId, capacity: 2 ** 40, available: 2 ** 40 });
    const problems = [`${NO_LEADER}: region ${model.regions[0]!.region.id}: no election succeeds`];
    const request = StoreHeartbeatRequest.make({ header: member.header, stats, problems });
    model.stores[storeId - 1]!.heartbeatAtMs = Number.POSITIVE_INFINITY;
    member.send("StoreHeartbeat", request, () => undefined);
    model.run(100);
    const { service = [], survival } = await overviewOf(member.context, []);
    return [...service, survivalText({ levels: survival!.levels.slice(0, 1) })].join(" ");
  };
  // Store 4 has only a leftover of that region.
  assert.is(await afterReportOf(4), "All data is served. survives the loss of any node: yes");
  assert.is(
    await afterReportOf(2),
    "All data is served. survives the loss of any node: no (store 1 holds 1 of 3 voters of 2 regions, and 1 more has failed)",
  );
  assert.is(
    await afterReportOf(3),
    "It is not known whether the data in 2 of 3 regions is served. survives the loss of any node: no (a quorum is missing in 2 regions; 3 regions are at risk in all)",
  );
});

test("rows within a region follow the prefixes of its keys, and are bounded", async () => {
  const digits = Array.from({ length: 1000 }, (_, i) => Key(`order/${1000 + i}`));
  const tens = Array.from({ length: 9 }, (_, i) => `order/1${i + 1}`);
  assert.equal(bordersAmong(digits, 48), tens);
  assert.equal(bordersAmong(digits.map(encodeMemcomparable), 48).map(decodeBorder), tens);
  const anyKeys = fc.uniqueArray(
    fc.string({ unit: fc.constantFrom("\0", "a", "b", "\xff"), size: "+1" }),
  );
  await fc.assert(
    fc.property(anyKeys, fc.boolean(), fc.nat(48), (texts, isRaw, most) => {
      const keys = texts
        .map(Key)
        .map((key) => (isRaw ? key : encodeMemcomparable(key)))
        .sort();
      const borders = bordersAmong(keys, most);
      const rows = new Set(keys.map((key) => borders.filter((border) => border <= key).length));
      assert.ok(borders.length < Math.max(1, most));
      assert.equal(borders, borders.toSorted());
      assert.ok(keys.length === 0 || rows.size === borders.length + 1, "each row has a key");
    }),
  );
});

test.run();
