import { setImmediate as drain } from "node:timers/promises";
import { build } from "../../../sim/build.ts";
import { Key } from "../../../engine/base/bytes.ts";
import { tableFile } from "../../../engine/storage/table/file.ts";
import {
  MEMBERS_CHANGED,
  historiesOf,
  isAtAppliedSplit,
} from "../../../sim/checkers/durability/acknowledged.ts";
import { hasDamagedAncestor } from "../../../sim/checkers/durability/copies.ts";
import { forgetStoreCopies } from "../../../sim/checkers/durability/quorums.ts";
import { checkDamage } from "../../../sim/checkers/out-of-service.ts";
import { skipsOf } from "../../../sim/checkers/verdict.ts";
import { withheldFaults } from "../../../sim/cluster/fault-limits.ts";
import { skipsText, withheldText } from "../../../sim/frontends/batch/coverage.ts";
import { pollUntil, runUntil } from "../../../sim/kernel/loop.ts";
import { emit, on } from "../../../sim/kernel/run-state.ts";
import { drawLeftOut } from "../../../sim/liveness/core.ts";
import { rearrange } from "../../../sim/workloads/operators.ts";
import * as assert from "uvu/assert";
import { withReplica } from "../../../engine/region/replica.ts";
import { tablesOf } from "../../../sim/checkers/named-tables.ts";
import { replicasOf } from "../../../sim/cluster/replicas.ts";
import { injectFault } from "../../../sim/faults/fault-event.ts";
import { crash, startLater, loseDisk } from "../../../sim/kernel/machines/process.ts";
import { heal } from "../../../sim/liveness/phase.ts";
import { suite } from "../../harness.ts";
import { called, QUICK, running, THREE, violation } from "../../rig/sim/running.ts";
import { orderLeader } from "../../../sim/cluster/admin.ts";
import { damagedReplicas, wasDamagedSince } from "../../../sim/cluster/injected-damage.ts";
import { REPLICA_DETACHED } from "../../../sim/kernel/events.ts";
import { keepsQuorums } from "../../../sim/liveness/loss-budget.ts";
import { goneServers } from "../../../sim/cluster/left-out.ts";
import { loseMachineAfterRepair } from "../../../sim/runs/lost-machine.ts";

const test = suite("sim/checkers: durability");

const FLUSHING = { ...THREE, knobs: { ...THREE.knobs, memtableBytes: 4000 } };
const noDraw = (): number => 0.5;

test("a server fails the run as soon as it responds after a sync that has done nothing", async () => {
  for (const names of [
    ["store 1", "store 2"],
    ["pd 1", "pd 2"],
  ]) {
    const world = await running();
    for (const { disk } of names.map((name) => called(world, name))) {
      const perform = disk.perform.bind(disk);
      disk.perform = (one, random) => (one.type === "sync" ? { ok: true } : perform(one, random));
    }
    await runUntil(world, world.timeUs + 5_000_000);
    assert.match(violation(world), /acknowledges entry \d+ before that is synced|has not synced/);
  }
});

test("the deletion of a table that the manifest names fails the run without a crash", async () => {
  const world = await running(FLUSHING);
  const store = world.stores[0]!;
  const file = tableFile(tablesOf(store).at(-1)!.number);
  // A read that has failed is no excuse.
  store.disk.noteHarm(file);
  store.disk.perform({ type: "remove", file }, noDraw);
  assert.match(violation(world), `store 1 has synced records that need ${file}`);
});

test("a start deletes the old manifest only when the name of the new one is synced", async () => {
  const world = await running({ ...FLUSHING, knobs: { ...FLUSHING.knobs, manifestBytes: 200 } });
  const store = world.stores[0]!;
  const perform = store.disk.perform.bind(store.disk);
  let isRenamed = false;
  // The process gets no further than the rename.
  store.disk.perform = (operation, random) => {
    if (isRenamed) return { ok: false, reason: "io_error" };
    isRenamed = operation.type === "rename";
    return perform(operation, random);
  };
  await pollUntil(world, () => isRenamed, 1000, 20_000_000);
  assert.ok(isRenamed);
  crash(world, store, "process");
  store.disk.perform = perform;
  startLater(world, store, 1000);
  await runUntil(world, world.timeUs + 500_000);
  assert.equal([violation(world), store.status], ["none", "up"]);
});

test("erased disks excuse missing copies only if a fault has erased them", async () => {
  const world = await running(THREE, false);
  const ids = world.stores.slice(1).map(({ id }) => id);
  for (const store of world.stores.slice(1)) loseDisk(world, store);
  forgetStoreCopies(world, ids[0]!);
  assert.is(violation(world), "none");
  assert.match(skipsText(skipsOf(world)), "durable copies: a fault has destroyed a copy");
  forgetStoreCopies(world, ids[1]!);
  assert.match(violation(world), /a quorum of the 3 voters of region \d+ cannot rebuild it/);
});

test("only a store that is restored from a copy may lack the source of a merge", async () => {
  for (const count of [3, 2]) {
    const world = await running();
    for (const { disk } of world.stores.slice(0, count)) disk.restore(disk.clone());
    for (const { region, index, dependencies } of historiesOf(world).groups.values())
      if (region) dependencies.push({ index: index + 1, source: 999, preparedAt: 1 });
    await runUntil(world, world.timeUs + 500_000);
    assert.match(violation(world), count === 3 ? /^none$/ : /store 3 .* data of region 999/);
  }
});

test("lost data excuses a later quarantine only in its range", async () => {
  const world = await running(THREE, false);
  const store = world.stores[0]!;
  const replica = replicasOf(store)[0]!;
  const quarantine = (file: string, start: string, end: string): void => {
    const part = { ...replica.region, startKey: Key(start), endKey: Key(end) };
    const damaged = { file, offset: 0, detail: "", sinceMs: 0 };
    checkDamage(world, store, withReplica(replica, { region: part, damaged }));
  };
  const region = { ...replica.region, startKey: Key("a"), endKey: Key("c") };
  damagedReplicas(world).push({ store: store.id, region, repairedAt: Infinity });
  quarantine("", "b", "c");
  assert.is(violation(world), "none");
  quarantine("", "c", "d");
  assert.match(violation(world), "no fault has damaged that file");
});

test("damage excuses the descendants of a replica only if it precedes the split, until its repair", async () => {
  const world = await running(THREE, false);
  const region = {
    ...replicasOf(world.stores[0]!)[0]!.region,
    regionEpoch: { confVer: 1, version: 5 },
  };
  damagedReplicas(world).push(
    { store: 1, region, repairedAt: 10 },
    { store: 2, region, repairedAt: 10, isComplete: true },
  );
  const split = { index: 9, term: 6, appliedInTerm: 6, parent: region.id, version: 7 };
  historiesOf(world)
    .splits.set(901, split)
    .set(902, { ...split, parent: 901 })
    .set(903, { ...split, version: 5 })
    .set(904, { ...split, parent: 903 });
  const excused = (store: number, event: number): number[] =>
    [901, 902, 903, 904].filter((id) => hasDamagedAncestor(world, store, id, event));
  assert.equal(
    [excused(1, 10), excused(1, 11), excused(2, 10), excused(3, 10)],
    [[901, 902], [], [], []],
  );
});

test("a passing read fault costs no copy, whatever the store says, and soon excuses nothing", async () => {
  const world = await running(THREE, false);
  const store = world.stores[0]!;
  const damaged = { file: "table", offset: 0, detail: "", sinceMs: 0 };
  const replica = withReplica(replicasOf(store)[0]!, { damaged });
  store.disk.noteHarm("table");
  checkDamage(world, store, replica);
  assert.not(wasDamagedSince(world, store.id, replica.region, 0));
  assert.ok(keepsQuorums(world, new Set([world.stores[1]!])));
  await runUntil(world, world.timeUs + 7_000_000);
  assert.is(violation(world), "none");
  checkDamage(world, store, replica);
  assert.match(violation(world), "no fault has damaged that file");
});

test("an earlier fault does not let unsafe recovery detach a region that has a quorum", async () => {
  const world = await running(THREE, false);
  const store = world.stores[0]!;
  const stores = [world.stores[2]!.id];
  injectFault(world, "loss", { type: "lose_server", machine: "store 3" }, 1);
  orderLeader(world, { type: "remove_failed_stores", stores, timeoutMs: 60_000 });
  await runUntil(world, world.timeUs + 11_000_000);
  assert.is(violation(world), "none");
  const replica = replicasOf(store)[0]!;
  emit(world, REPLICA_DETACHED, store, replica, replica);
  assert.match(violation(world), "detaches a replica without an order or without a fault");
});

test("a region may go below three voters only on an operator's order", async () => {
  for (const isOrdered of [true, false]) {
    const world = await running(THREE, false);
    const group = [...historiesOf(world).groups.values()].find(({ region }) => region)!;
    const voters = ["store 1", "store 2"];
    if (isOrdered)
      rearrange(world, { type: "rearrange_region", region: group.group, voters, learners: [] });
    const before = group.configuration;
    await runUntil(world, world.timeUs + 100_000);
    const configuration = { ...before, voters: before.voters.slice(1) };
    emit(world, MEMBERS_CHANGED, { ...group, configuration }, before);
    assert.is(world.checks.violation?.check, isOrdered ? undefined : "redundancy");
  }
});

test("the first region's only voter may be moved, which passes through two voters", async () => {
  const { world } = build(THREE, "1", drain, QUICK);
  for (const machine of world.servers) startLater(world, machine, 1000);
  const counts: number[] = [];
  on(world, MEMBERS_CHANGED, (_, { group, configuration }) => {
    if (group !== 0) counts.push(configuration.voters.length);
  });
  const first = () =>
    world.stores.flatMap(replicasOf).find(({ region }) => region.peers[0])?.region;
  // PD refuses until it knows the region and the stores, and the target must have no learner yet.
  while (!counts.includes(2) && world.timeUs < 5_000_000) {
    const region = first();
    for (const { id: to } of region ? world.stores : []) {
      const request = { type: "transfer-peer", from: region!.peers[0]!.storeId, to } as const;
      orderLeader(world, { type: "add_operator", region: region!.id, request });
    }
    await runUntil(world, world.timeUs + 5000);
  }
  await runUntil(world, world.timeUs + 3_000_000);
  assert.match(counts.join(""), "21");
  assert.is(violation(world), "none");
});

test("a leader may skip the quorum only for a split that was applied in an earlier term", async () => {
  const world = await running(THREE, false);
  const { raft, region } = replicasOf(world.stores[0]!)[0]!;
  const split = {
    parent: region.id,
    index: raft.commit,
    term: raft.log.lastTerm,
    appliedInTerm: 1,
    version: 1,
  };
  const results = [{}, { parent: 0 }, { index: 1 }, { term: 1 }, { appliedInTerm: raft.term }].map(
    (change) => {
      historiesOf(world).splits.set(999, { ...split, ...change });
      return isAtAppliedSplit(world, region.id, raft);
    },
  );
  assert.equal(results, [true, false, false, false, false]);
});

test("a region with one voter only delays the loss of a machine", async () => {
  const world = await running(THREE, false);
  const region = replicasOf(world.stores[0]!)[0]!.region.id;
  rearrange(world, { type: "rearrange_region", region, voters: ["store 1"], learners: [] });
  assert.not(
    injectFault(world, "loss", { type: "lose_machine", machines: ["store 1", "pd 1"] }, 0),
  );
  await runUntil(world, world.timeUs + 1000);
  await loseMachineAfterRepair(world, true, 60_000);
  await heal(world, 60_000, drawLeftOut(world));
  assert.is(violation(world), "none");
  assert.equal(
    [...goneServers(world)].map(({ kind }) => kind),
    ["store", "placement"],
  );
});

test("a store and a member stay lost, and second losses are counted as withheld", async () => {
  const world = await running();
  const results = ["store 1", "pd 1", "store 2", "pd 2"].map((machine) =>
    injectFault(world, machine, { type: "lose_server", machine }, 1),
  );
  assert.equal(results, [true, true, false, false]);
  assert.match(withheldText(withheldFaults(world)), /^lose_server: another fault .* 2$/m);
  await heal(world, 60_000, drawLeftOut(world));
  assert.is(violation(world), "none");
  for (const name of ["store 1", "pd 1"]) assert.equal(called(world, name).disk.list(), []);
});

test.run();
