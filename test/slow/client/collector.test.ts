/** Rounds of garbage collection against a cluster that knows locks, their fates and safe points. */
import * as assert from "uvu/assert";
import type { Key } from "../../../engine/base/bytes.ts";
import { encodeMemcomparable } from "../../../engine/base/memcomparable.ts";
import { type GcProgress, targetOf } from "../../../client/core/gc/collector.ts";
import { ClientError } from "../../../client/core/errors.ts";
import { GcClock } from "../../../client/core/gc/gc-clock.ts";
import { applySafePoint } from "../../../engine/placement/safe-point.ts";
import { suite } from "../../harness.ts";
import { at, NOW, PLAN, SECOND, World } from "../../rig/client/collector-world.ts";

const test = suite("client/collector");

test("a round clears what is over in every region, and both safe points come to the target", async () => {
  const world = new World();
  world.lock("a", 100, "committed");
  world.lock("z", 200, "rolled back");
  world.lock("y", 950, "rolled back");
  const round = await world.collect();
  assert.is(round?.cleared, 2);
  assert.equal([...world.locks.keys()], ["y"]);
  assert.equal([world.points.transaction, world.points.gc], [at(900), at(900)]);
});

test("a round with a limit resolves the same locks, once in each interval", async () => {
  const world = new World();
  world.lock("z", 800, "committed");
  const scope = { limit: at(300) };
  const progress: GcProgress = {};
  await world.collect(PLAN, (NOW - 10) * SECOND, scope, progress);
  assert.equal(
    [world.locks.size, world.points.transaction, world.points.gc],
    [0, at(300), at(300)],
  );
  world.calls = [];
  await world.collect(PLAN, (NOW - 1) * SECOND, scope, progress);
  assert.equal(world.calls, []);
  await world.collect(PLAN, NOW * SECOND, scope, progress);
  assert.equal(world.calls, ["KvScanLock", "KvScanLock"]);
});

test("a round starts over if its scope now includes a keyspace that it has left out", async () => {
  const world = new World();
  world.lock("x\0\0\u0001k", 800, "committed");
  const progress: GcProgress = {};
  await world.collect(PLAN, undefined, { excluded: new Set([1]), limit: at(300) }, progress);
  assert.is(world.locks.size, 1);
  await world.collect(PLAN, undefined, { excluded: new Set() }, progress);
  assert.equal([world.locks.size, world.points.gc], [0, at(900)]);
});

test("the life time counts from the wall clock or the oracle, whichever is earlier", async () => {
  assert.is((await new World().collect(PLAN, 400 * SECOND))?.target, at(300));
  assert.is((await new World().collect(PLAN, 2000 * SECOND))?.target, at(900));
  assert.is(await new World().collect(PLAN, 0), undefined);
});

test("a lead of the oracle counts once it has lasted for the life time", () => {
  const clock = new GcClock(100);
  const seen = [0, 500, 500, 500, 500, 0].map((leadMs, i) => {
    clock.observe(leadMs, i * 50);
    return clock.at(1000);
  });
  assert.equal(seen, [1000, 1000, 1000, 1000, 1500, 1000]);
  assert.is(new GcClock(100).at(1000), Infinity);
});

test("a lock that is on its way into a region's log is waited for", async () => {
  const world = new World();
  world.lock("a", 100, "rolled back");
  world.arriving = world.locks.get("a" as Key);
  const round = await world.collect();
  assert.is(round?.cleared, 1);
  assert.equal([...world.locks.keys()], []);
});

test("a transaction that keeps its locks alive holds both safe points below its start", async () => {
  const world = new World();
  world.lock("a", 100, "committed");
  world.lock("n", 600, "alive");
  world.lock("o", 700, "alive");
  const round = await world.collect();
  assert.is(round?.oldest, at(600));
  assert.is(round?.cleared, 1);
  assert.equal([world.points.transaction, world.points.gc], [at(600) - 1n, at(600) - 1n]);
});

test("held for too long, the transaction is given up; its versions stay until its locks go", async () => {
  const world = new World();
  world.lock("n", 600, "alive");
  await world.collect({ ...PLAN, longestMs: 100 * SECOND });
  assert.equal([world.points.transaction, world.points.gc], [at(800), at(600) - 1n]);
});

test("a barrier holds both safe points", async () => {
  const world = new World();
  const barrier = { id: "backup", timestamp: at(500), expiresAt: 1e9, global: false };
  const held = applySafePoint(world.points, { type: "set_barrier", barrier, lenient: false });
  assert.ok(held.ok);
  world.points = held.points;
  await world.collect();
  assert.equal([world.points.transaction, world.points.gc], [at(500), at(500)]);
});

test("many locks are scanned in pages, and each live one is checked once", async () => {
  const world = new World([]);
  for (let i = 0; i < 700; i++) {
    world.lock(`k${String(i).padStart(3, "0")}`, 100 + i, i === 300 ? "alive" : "rolled back");
  }
  const round = await world.collect();
  assert.is(round?.cleared, 699);
  assert.is(round?.oldest, at(400));
  assert.equal([...world.locks.keys()], ["k300"]);
});

test("a region that splits during a round is scanned completely", async () => {
  const world = new World([]);
  world.lock("a", 100, "committed");
  world.lock("z", 100, "committed");
  world.surprise = () => world.bounds.push(encodeMemcomparable("m" as Key));
  const round = await world.collect();
  assert.is(round?.cleared, 2);
  assert.is(world.locks.size, 0);
});

test("regions whose bounds are no keys of transactions are passed like others", async () => {
  const world = new World(["b" as Key, "raw" as Key]);
  world.lock("z", 100, "committed");
  assert.is((await world.collect())?.points.garbage, at(900));
  assert.is(world.calls.filter((method) => method === "KvScanLock").length, 3);
});

test("a round that another has overtaken leaves the safe points where they are", async () => {
  const world = new World();
  world.surprise = () => {
    world.points = { ...world.points, transaction: at(950), gc: at(920) };
  };
  const round = await world.collect();
  assert.equal(round?.points, { transaction: at(950), garbage: at(920) });
  assert.equal([world.points.transaction, world.points.gc], [at(950), at(920)]);
});

test("there is a round once in an interval, and none before anything is old", async () => {
  const world = new World();
  await world.collect();
  assert.is(await world.collect(), undefined);
  const points = { transaction: at(900), garbage: at(900) };
  assert.is(targetOf(at(1009), points, PLAN), undefined);
  assert.is(targetOf(at(1010), points, PLAN), at(910));
  assert.is(targetOf(at(50), { transaction: at(0), garbage: at(0) }, PLAN), undefined);
});

test("a cluster that does not answer ends the round, and no safe point has moved", async () => {
  const world = new World();
  world.lock("a", 100, "alive");
  const stuck = (): void => {
    world.bounds = [...world.bounds];
    world.surprise = stuck;
    throw new ClientError("timeout", "nobody answers");
  };
  world.surprise = stuck;
  try {
    await world.collect();
    assert.unreachable();
  } catch (error) {
    assert.instance(error, ClientError);
  }
  assert.equal([world.points.transaction, world.points.gc], [0n, 0n]);
});

test("a live lock holds back a client's safe point, unless it started exactly there", async () => {
  for (const [start, garbage] of [
    [500, at(500)],
    [499, at(499) - 1n],
  ] as const) {
    const world = new World();
    world.lock("a", start, "alive");
    const round = await world.collect(PLAN, undefined, { requested: at(500) });
    assert.is(round?.points.garbage, garbage);
    assert.is(world.locks.size, 1);
  }
});

test.run();
