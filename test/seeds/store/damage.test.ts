/** Tables that rot: replicas leave service, hand over, and are made whole from another store. */
import * as assert from "uvu/assert";
import type { Key } from "../../../engine/base/bytes.ts";
import { RawCASRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { damage } from "../../../engine/store/index.ts";
import { DEFAULT_LSM as lsm } from "../../../engine/storage/lsm/config.ts";
import { pressure } from "../../../engine/storage/lsm/pressure.ts";
import { tableFile } from "../../../engine/storage/table/file.ts";
import { suite } from "../../harness.ts";
import { contextOf, prewriteCall, said } from "../../rig/store/calls.ts";
import {
  bytes,
  context,
  filled,
  get,
  keyOf,
  meetDamage,
  put,
  rot,
} from "../../rig/store/damage-kit.ts";
import { split, tablesOf, valueOf } from "../../rig/store/damage-kit.ts";

const test = suite("store damage");

test("a follower whose table has rotted answers nothing of it, and is whole again from its leader", () => {
  const { cluster, follower } = filled(3);
  rot(follower);
  let refused = 0;
  for (let i = 0; i < 100; i++) {
    const answer = get(cluster, follower, keyOf(i));
    if (answer === "region not found") refused += 1;
    else assert.is(answer, valueOf(i), "what is answered is right");
  }
  assert.ok(refused > 0);
  cluster.run(6000);
  assert.equal(damage(follower.state!), []);
  for (let i = 0; i < 100; i++) assert.is(get(cluster, follower, keyOf(i)), valueOf(i));
});

test("a leader whose table has rotted hands over before it is made whole", () => {
  const { cluster, leader } = filled(3);
  rot(leader);
  meetDamage(cluster, leader);
  cluster.run(6000);
  assert.is.not(cluster.leaderAt("").node, leader);
  assert.equal(damage(leader.state!), []);
  for (let i = 0; i < 100; i++) assert.is(get(cluster, leader, keyOf(i)), valueOf(i));
});

test("writes under way where damage is met are answered, and so are those behind them", () => {
  const { cluster, leader, follower } = filled(3);
  rot(leader);
  const others = cluster.nodes.filter((node) => node !== leader);
  for (const node of others) node.misses = () => true;
  const { replica } = cluster.leaderAt("");
  // The first is in the log, which nobody else hears of; the second waits for its latch.
  const asked = [1n, 2n].map((ts) =>
    cluster.ask(leader, prewriteCall(contextOf(replica), "t", "value", ts)),
  );
  cluster.run(100);
  assert.equal(
    asked.map((ticket) => said(cluster.replies.get(ticket))),
    ["nothing", "nothing"],
  );
  meetDamage(cluster, leader);
  for (const ticket of asked) assert.ok(cluster.replies.has(ticket));
  for (const node of others) node.misses = () => false;
  cluster.run(6000);
  assert.equal(damage(follower.state!), []);
});

test("a table that only compactions read is replaced as well, and level 0 goes on", () => {
  const { cluster, follower } = filled(3);
  const rotten = rot(follower);
  for (let round = 0; round < 8; round++) {
    for (let i = 0; i < 100; i++) put(cluster, keyOf(i), valueOf(i + round));
    cluster.run(1000);
  }
  cluster.run(6000);
  assert.equal(damage(follower.state!), []);
  const left = new Set(tablesOf(follower).map(({ number }) => number));
  assert.not(rotten.some(({ number }) => left.has(number)));
  assert.ok(pressure(follower.state!.storage).levelZero <= lsm.levelZeroTables);
});

test("a complete snapshot is applied although no leader offers it", () => {
  const { cluster, follower } = filled(3);
  rot(follower);
  follower.misses = (message) => message.type === "raft" && message.message.type === "snapshot";
  meetDamage(cluster, follower);
  cluster.run(6000);
  assert.equal(damage(follower.state!), []);
  for (let i = 0; i < 100; i++) assert.is(get(cluster, follower, keyOf(i)), valueOf(i));
});

test("damage that nobody can repair stays named, also over a restart", () => {
  const { cluster, leader } = filled(1);
  const tables = rot(leader);
  meetDamage(cluster, leader);
  const [found] = damage(leader.state!);
  assert.ok(tables.some(({ number }) => tableFile(number) === found?.file));
  assert.ok((found?.detail ?? "") !== "");
  cluster.run(2000);
  cluster.crash(leader);
  cluster.start(leader);
  cluster.run(3000);
  assert.is(damage(leader.state!).length, 1);
  assert.is(get(cluster, leader, keyOf(0)), "region not found");
});

test("a store that has lost a table's file starts, and is made whole once and for all", () => {
  const { cluster, follower } = filled(3);
  const lost = tablesOf(follower).filter(({ entries }) => entries > 0);
  cluster.crash(follower);
  for (const { number } of lost) {
    follower.disk.perform({ type: "remove", file: tableFile(number) }, () => 0.5);
  }
  cluster.start(follower);
  const [found] = damage(follower.state!);
  assert.ok(lost.some(({ number }) => tableFile(number) === found?.file));
  assert.is(found?.detail, "the table is missing");
  for (let starts = 0; starts < 2; starts++) {
    cluster.run(8000);
    assert.equal(damage(follower.state!), []);
    for (let i = 0; i < 100; i++) assert.is(get(cluster, follower, keyOf(i)), valueOf(i));
    cluster.crash(follower);
    cluster.start(follower);
    assert.equal(damage(follower.state!), []);
  }
});

test("an entry that cannot be evaluated on damaged data is not applied, and counts once it is whole", () => {
  const { cluster, leader, follower } = filled(3);
  rot(follower);
  for (let i = 0; i < 100; i += 7) {
    const { replica } = cluster.leaderAt("");
    const request = RawCASRequest.make({
      context: context(replica),
      key: keyOf(i) as Key,
      previousValue: bytes(valueOf(i)),
      value: bytes("swapped"),
    });
    const reply = cluster.call(leader, { method: "RawCompareAndSwap", request });
    if (reply.method !== "RawCompareAndSwap") throw new Error(reply.method);
    assert.ok(reply.response.succeed);
  }
  cluster.run(8000);
  assert.equal(damage(follower.state!), []);
  for (let i = 0; i < 100; i++) {
    assert.is(get(cluster, follower, keyOf(i)), i % 7 === 0 ? "swapped" : valueOf(i));
  }
});

test("of two regions in one table only the one that the damage meets leaves service", () => {
  const { cluster, leader } = filled(1);
  split(cluster, 60);
  rot(leader, keyOf(10));
  meetDamage(cluster, leader);
  const [found] = damage(leader.state!);
  assert.is(found?.region, cluster.replicaAt(leader, keyOf(0)).region.id);
  for (let i = 60; i < 100; i++) assert.is(get(cluster, leader, keyOf(i)), valueOf(i));
  assert.is(damage(leader.state!).length, 1);
});

test("a region that no flush has seen yet is still out of service after a restart", () => {
  const { cluster, leader } = filled(1);
  split(cluster, 60, 80);
  rot(leader, keyOf(10));
  meetDamage(cluster, leader);
  const [found] = damage(leader.state!);
  for (let starts = 0; starts < 2; starts++) {
    cluster.run(100);
    cluster.crash(leader);
    cluster.start(leader);
    assert.equal(
      damage(leader.state!).map(({ region }) => region),
      [found?.region],
    );
  }
  cluster.run(6000);
  assert.is(get(cluster, leader, keyOf(0)), "region not found");
  for (let i = 60; i < 100; i++) assert.is(get(cluster, leader, keyOf(i)), valueOf(i));
});

test("a region without an intact copy does not block other regions of its store", () => {
  const { cluster, leader } = filled(1);
  split(cluster, 45);
  rot(leader, keyOf(35));
  meetDamage(cluster, leader);
  for (let round = 0; round < 40; round++) {
    for (let i = 45; i < 100; i++) put(cluster, keyOf(i), valueOf(i + round));
    cluster.run(1000);
  }
  assert.is(damage(leader.state!).length, 1);
  const { levelZero } = leader.state!.storage.tree.debt;
  assert.ok(levelZero <= 4, `${levelZero} too many level 0 tables`);
  for (let i = 45; i < 100; i++) assert.is(get(cluster, leader, keyOf(i)), valueOf(i + 39));
});

test("neighbours in one rotten table leave service once each, however often compactions meet it", () => {
  const { cluster, follower } = filled(3);
  split(cluster, 20, 40, 60, 80);
  cluster.run(1000);
  // Without its footer nothing is known of a table.
  const tables = tablesOf(follower).filter(({ entries }) => entries > 0);
  for (const { number, size } of tables) follower.disk.flip(tableFile(number), size - 8, 0xff);
  const times = new Map<number, Set<number>>();
  const look = (): void => {
    for (const { region, sinceMs } of damage(follower.state!)) {
      times.set(region, (times.get(region) ?? new Set()).add(sinceMs));
    }
  };
  for (let round = 0; round < 8; round++) {
    for (let i = 0; i < 100; i++) {
      put(cluster, keyOf(i), valueOf(i + round));
      look();
    }
    for (let i = 0; i < 200; i++) {
      cluster.run(10);
      look();
    }
  }
  assert.equal(damage(follower.state!), []);
  assert.ok(times.size > 2, `${times.size} regions had left service`);
  for (const [region, left] of times) assert.is(left.size, 1, `region ${region}`);
  for (let i = 0; i < 100; i++) assert.is(get(cluster, follower, keyOf(i)), valueOf(i + 7));
});

test.run();
