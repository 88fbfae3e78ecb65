/** Who has to recover when the faults end. */
import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { EMPTY_KEY } from "../../../engine/base/bytes.ts";
import type { LogIndex, PeerId, RegionId, StoreId, Term } from "../../../engine/base/ids.ts";
import { inForce } from "../../../engine/raft/configuration.ts";
import { type Replica, withReplica } from "../../../engine/region/replica.ts";
import { build } from "../../../sim/build.ts";
import { decisionsOf } from "../../../sim/base/decisions/decisions.ts";
import { explicitSchedule } from "../../../sim/base/decisions/explicit-schedule.ts";
import { createDecisionLog } from "../../../sim/base/decisions/decision-log.ts";
import { drawLeftOut } from "../../../sim/liveness/core.ts";
import { keepsQuorums } from "../../../sim/liveness/loss-budget.ts";
import { awaitBalance } from "../../../sim/liveness/balance.ts";
import { awaitRelease, awaitSpaceBound } from "../../../sim/liveness/leaks.ts";
import type { Scenario } from "../../../sim/runs/scenario.ts";
import { freeze } from "../../../sim/liveness/freeze.ts";
import { calmPutUs, PROBE_PUTS, slowness } from "../../../sim/liveness/pace.ts";
import { drawLatecomer } from "../../../sim/liveness/latecomer.ts";
import { heal } from "../../../sim/liveness/phase.ts";
import { giveStore } from "../../../sim/kernel/inbox.ts";
import { crash, startLater } from "../../../sim/kernel/machines/process.ts";
import type { Machine, StoreMachine, World } from "../../../sim/kernel/world.ts";
import { isCut } from "../../../sim/network/network.ts";
import { runUntil } from "../../../sim/kernel/loop.ts";
import { suite } from "../../harness.ts";
import { THREE, QUICK, running, called, without, violation } from "../../rig/sim/running.ts";
import { placedReplicas, replicasOf } from "../../../sim/cluster/replicas.ts";
import {
  EVERYBODY,
  goneServers,
  type LeftOut,
  type PermanentFault,
} from "../../../sim/cluster/left-out.ts";
import { unavailableOf } from "../../../sim/cluster/unavailable.ts";
import { rearrange } from "../../../sim/workloads/operators.ts";

const test = suite("sim/liveness");

test("whoever is left out leaves every group a majority", async () => {
  const cluster = { stores: [5], members: [5], replicas: [3] };
  // No replica moves, so that each one is a voter.
  const world = await running({ ...THREE, cluster, knobs: { ...THREE.knobs, schedulers: false } });
  const kinds = { everybody: 0, store: 0, placement: 0 };
  for (let i = 0; i < 60; i++) {
    const leftOut = drawLeftOut({ ...world, decisions: decisionsOf(`any/${i}`) });
    if (leftOut.size === 0) kinds.everybody += 1;
    for (const { kind } of leftOut.keys()) kinds[kind] += 1;
    const drivers = world.members.filter((member) => !leftOut.has(member));
    assert.ok(drivers.length >= 3, `${drivers.length} members of the placement driver are left`);
    for (const [region, placed] of placedReplicas(world)) {
      const kept = placed.filter(({ machine }) => !leftOut.has(machine));
      assert.ok(2 * kept.length > placed.length, `region ${region} keeps ${kept.length}`);
    }
  }
  assert.ok(kinds.everybody > 15 && kinds.everybody < 45, `${kinds.everybody} of 60 heal all`);
  assert.ok(kinds.store > 10 && kinds.placement > 10, JSON.stringify(kinds));
});

test("a store that is the only one of some region is never left out", async () => {
  const cluster = { stores: [3], members: [1], replicas: [1] };
  const world = await running({ ...THREE, cluster });
  const hosts = new Set([...placedReplicas(world).values()].flat().map(({ machine }) => machine));
  for (let i = 0; i < 40; i++) {
    const leftOut = drawLeftOut({ ...world, decisions: decisionsOf(`any/${i}`) });
    for (const host of hosts) assert.not(leftOut.has(host), host.name);
    assert.not(leftOut.has(called(world, "pd 1")));
  }
});

test("no store may be lost while the first region is not confirmed", async () => {
  const { world } = build(THREE, "1", drain, QUICK);
  for (const machine of world.servers) startLater(world, machine, 1000);
  const stageOf = (store: StoreMachine): string | undefined => store.state?.pd.registration.type;
  const until = async (isReached: () => boolean): Promise<void> => {
    while (!isReached()) {
      assert.is(violation(world), "none");
      assert.ok(world.timeUs < 5_000_000, "it does not come to that");
      await runUntil(world, world.timeUs + 100);
    }
  };
  await until(() => world.stores.some((store) => stageOf(store) === "bootstrap"));
  const first = world.stores.find((store) => stageOf(store) === "bootstrap");
  if (first === undefined) throw new Error("somebody is first");
  // It comes back with a region that it has made, and perhaps for nothing.
  crash(world, first, "process");
  startLater(world, first, 1000);
  await until(() => placedReplicas(world).size > 0);
  for (const store of world.stores) assert.not(keepsQuorums(world, new Set([store])), store.name);
  await runUntil(world, world.timeUs + 3_000_000);
  for (const store of world.stores) assert.ok(keepsQuorums(world, new Set([store])), store.name);
});

test("who may yet be made the second voter of a region is not left out", async () => {
  const world = await running();
  const [region] = [...placedReplicas(world).keys()];
  const isLeftOut = (name: string): boolean => keepsQuorums(world, new Set([called(world, name)]));
  assert.ok(region !== undefined && isLeftOut("store 2") && isLeftOut("store 3"));
  const learners = ["store 2", "store 3"];
  rearrange(world, { type: "rearrange_region", region, voters: ["store 1"], learners });
  const voters = (): number => {
    const placed = placedReplicas(world).get(region) ?? [];
    const sets = placed.map(({ replica }) => inForce(replica.raft.history).configuration.voters);
    return Math.max(...sets.map(({ length }) => length));
  };
  const counts = new Set<number>();
  // Ordered, on its way, and done: until one of them is a voter again.
  for (let count = voters(); count === 1 || !counts.has(1); count = voters()) {
    counts.add(count);
    for (const name of learners) assert.not(isLeftOut(name), `${name} beside ${count} voters`);
    await runUntil(world, world.timeUs + 1000);
  }
  assert.equal([...counts], [3, 1]);
  await runUntil(world, world.timeUs + 1_000_000);
  assert.ok(isLeftOut("store 2") && isLeftOut("store 3"));
});

test("who is on its way out of a region is not left out, as it may be made a voter again", async () => {
  const world = await running();
  const [region = 0] = [...placedReplicas(world).keys()];
  rearrange(world, { type: "rearrange_region", region, voters: ["store 1"], learners: [] });
  for (const name of ["store 2", "store 3"]) {
    assert.not(keepsQuorums(world, new Set([called(world, name)])), name);
  }
});

test("beside a lost store, a region with a single voter gets the other store as its second", async () => {
  const inOrder = (ids: readonly number[]): string => ids.toSorted((a, b) => a - b).join();
  for (const [lost, other] of [
    ["store 2", "store 3"],
    ["store 3", "store 2"],
  ] as const) {
    const world = await running();
    const [region = 0] = [...placedReplicas(world).keys()];
    const isOrdered = (voters: string[], learners: string[]): boolean =>
      rearrange(world, { type: "rearrange_region", region, voters, learners });
    const store = (name: string): StoreMachine => called(world, name) as StoreMachine;
    const voters = (): string => {
      const { region: known, raft } = replicasOf(store("store 1"))[0]!;
      const { voters: ids } = inForce(raft.history).configuration;
      const peers = known.peers.filter(({ id }) => ids.includes(id as PeerId));
      return inOrder(peers.map(({ storeId }) => storeId));
    };
    const wanted = inOrder([store("store 1").id, store(other).id]);
    crash(world, store(lost), "power");
    assert.ok(isOrdered(["store 1"], [lost, other]));
    for (let i = 0; i < 100 && voters() !== wanted; i++)
      await runUntil(world, world.timeUs + 50_000);
    assert.is(voters(), wanted);
  }
});

test("an order that needs the vote of a lost store is not given", async () => {
  const world = await running();
  const [region = 0] = [...placedReplicas(world).keys()];
  const isOrdered = (...voters: string[]): boolean =>
    rearrange(world, { type: "rearrange_region", region, voters, learners: [] });
  goneServers(world).add(called(world, "store 3"));
  assert.not(isOrdered("store 1", "store 3"));
  assert.ok(isOrdered("store 1"));
});

/** A calm world in which store 3 is down, and was last seen with a replica that is `changed`. */
async function lastSeen(changed: (replica: Replica) => Partial<Replica>): Promise<World> {
  const world = await running(THREE, false);
  const store = called(world, "store 3") as StoreMachine;
  for (const replica of replicasOf(store)) {
    store.seen.set(replica.region.id, withReplica(replica, changed(replica)));
  }
  store.state = undefined;
  return world;
}

test("a replica without data neither prevents the loss of one store nor hides the voters", async () => {
  const regionEpoch = { version: 1, confVer: 99 };
  const world = await lastSeen(({ region }) => ({ region: { ...region, regionEpoch, peers: [] } }));
  assert.ok(keepsQuorums(world, new Set([called(world, "store 1")])));
  assert.not(keepsQuorums(world, new Set(world.stores.slice(0, 2))));
});

test("a change counts that is only in the log of who has applied less than the others", async () => {
  const world = await lastSeen(({ region, raft, configuration, peer }) => {
    const index = (raft.log.last + 1) as LogIndex;
    const alone = { index, configuration: { ...configuration, voters: [peer.id as PeerId] } };
    return {
      region: { ...region, regionEpoch: { version: 1, confVer: 1 } },
      raft: { ...raft, history: [...raft.history, alone] },
    };
  });
  assert.not(keepsQuorums(world, new Set([called(world, "store 3")])));
});

test("who is left out is part of what is laid down, and nobody is where it is not", async () => {
  const world = await running();
  const names = (drawn: readonly string[]): string[] => {
    const schedule = { ...explicitSchedule(createDecisionLog()), drawn };
    return Array.from({ length: 12 }, (_, i) => {
      const leftOut = drawLeftOut({ ...world, decisions: decisionsOf(`any/${i}`, schedule) });
      return [...leftOut].map(([{ name }, permanentFault]) => `${name} ${permanentFault}`).join();
    });
  };
  assert.equal(names(explicitSchedule(createDecisionLog()).drawn), names(["*"]));
  assert.ok(names(["*"]).some((text) => text !== ""));
  assert.equal(
    names(["knob", "net", "disk"]),
    Array.from({ length: 12 }, () => ""),
  );
});

for (const permanentFault of ["down", "still", "cut off", "mute", "deaf", "slow disk"] as const) {
  test(`a majority recovers without a leader that is not healed: ${permanentFault}`, async () => {
    const world = await running();
    const leader = world.stores.find((store) =>
      replicasOf(store).some(({ raft }) => raft.role === "leader"),
    );
    const driver = world.members.find(({ state }) => state?.raft.role === "leader");
    if (leader === undefined || driver === undefined) throw new Error("somebody leads");
    const { incarnation } = leader;
    const leftOut: LeftOut = new Map<Machine, PermanentFault>([
      [leader, permanentFault],
      [driver, permanentFault],
    ]);
    await heal(world, 20_000, leftOut);
    assert.is(violation(world), "none");
    assert.is(unavailableOf(world).exemptions.size, 0);
    const others = world.servers.filter((machine) => !leftOut.has(machine));
    const status = { down: "down", still: "paused" }[permanentFault as string] ?? "up";
    assert.is(leader.status, status, "it stays as it was left");
    const told = `the final checks leave out ${leader.name}, whose faults stay: `;
    assert.ok(world.trace.lines.some(({ text }) => text.startsWith(told)));
    if (status === "up") assert.is(leader.incarnation, incarnation);
    for (const machine of [leader, driver]) {
      const [out, into] = [
        others.filter(({ node }) => isCut(world.network, machine.node, node)).length,
        others.filter(({ node }) => isCut(world.network, node, machine.node)).length,
      ];
      // The placement driver would go on choosing a store that it hears.
      const isLure = machine === leader && permanentFault === "deaf";
      const drivers = others.filter(({ kind }) => kind === "placement").length;
      const all = permanentFault === "mute" || permanentFault === "cut off" ? others.length : 0;
      assert.is(out, isLure ? drivers : all);
      assert.is(
        into,
        permanentFault === "deaf" || permanentFault === "cut off" ? others.length : 0,
      );
    }
  });
}

test("whoever comes back late finds the others, and they find it", async () => {
  const world = await running();
  const leading = world.stores.find((store) =>
    replicasOf(store).some(({ raft }) => raft.role === "leader"),
  );
  if (leading === undefined) throw new Error("somebody leads");
  const from = world.timeUs;
  await heal(world, 10_000, EVERYBODY, { machine: leading, lateUs: 5_000_000 });
  assert.is(violation(world), "none");
  assert.ok(world.timeUs >= from + 5_000_000);
  for (const { node } of world.servers) {
    assert.not(
      isCut(world.network, leading.node, node) || isCut(world.network, node, leading.node),
    );
  }
  const told = world.trace.lines.filter(({ text }) => text.includes("stays cut off"));
  assert.is(told.length, 1);
});

test("who comes back late is one of those who are to recover, and nobody where it is not laid down", async () => {
  const world = await running();
  const schedule = { ...explicitSchedule(createDecisionLog()), drawn: ["knob"] };
  let late = 0;
  for (let i = 0; i < 60; i++) {
    const any = { ...world, decisions: decisionsOf(`any/${i}`) };
    const leftOut = drawLeftOut(any);
    const latecomer = drawLatecomer(any, leftOut);
    if (latecomer !== undefined) late += 1;
    assert.not(latecomer !== undefined && leftOut.has(latecomer.machine));
    const none = { ...world, decisions: decisionsOf(`any/${i}`, schedule) };
    assert.is(drawLatecomer(none, EVERYBODY), undefined);
  }
  assert.ok(late > 5 && late < 35, `${late} of 60`);
});

test("a store that was about to be started stays down where it is left out", async () => {
  const world = await running();
  const store = called(world, "store 2");
  crash(world, store, "process");
  startLater(world, store, 500_000);
  freeze(world, without(world, { "store 2": "as it is" }));
  await runUntil(world, world.timeUs + 5_000_000);
  assert.is(store.status, "down");
});

test("who is left out in good health hears no store that the core does not hear", async () => {
  const world = await running();
  freeze(world, without(world, { "store 2": "mute", "pd 3": "as it is", "pd 2": "cut off" }));
  const hears = (from: string, to: string): boolean =>
    !isCut(world.network, called(world, from).node, called(world, to).node);
  assert.not(hears("store 2", "pd 3"), "it could lead, and send the store new peers for ever");
  assert.not(hears("store 2", "pd 1"));
  assert.ok(hears("pd 3", "store 2") && hears("pd 3", "pd 1") && hears("store 1", "pd 3"));
  assert.not(hears("pd 3", "pd 2") || hears("pd 2", "pd 3"));
});

test("a cluster that stays slow when all is over is told, but not behind a disk left slow", async () => {
  const world = await running(THREE, false);
  assert.is(slowness(world, PROBE_PUTS * calmPutUs(world)), undefined);
  const slowUs = 5 * PROBE_PUTS * calmPutUs(world);
  freeze(world, without(world, { "store 1": "slow disk" }));
  assert.is(slowness(world, slowUs), undefined, "who leads may have the slow disk");
  freeze(world, EVERYBODY);
  assert.match(slowness(world, slowUs) ?? "", /^finds that a put takes [0-9.]+ ms on average/);
});

test("a store that does not know yet which it is takes no part in any region", async () => {
  const { world } = build(THREE, "1", drain, QUICK);
  const [store] = world.stores as [StoreMachine];
  startLater(world, store, 0);
  await runUntil(world, 500_000);
  giveStore(world, store, {
    type: "received",
    from: 2 as StoreId,
    message: {
      type: "raft",
      region: 3 as RegionId,
      from: 4 as PeerId,
      to: 12 as PeerId,
      confVer: 3,
      version: 2,
      startKey: EMPTY_KEY,
      endKey: EMPTY_KEY,
      message: {
        type: "heartbeat_request",
        term: 6 as Term,
        commit: 0 as LogIndex,
        sentAt: 1,
        round: 1,
      },
    },
  });
  await runUntil(world, 700_000);
  assert.is(violation(world), "none");
  assert.is(store.status, "up");
  assert.equal(replicasOf(store), []);
});

test("the checks of an idle cluster do not count as passed where they judge nothing", async () => {
  const judged = async (scenario: Scenario, isExempt: boolean): Promise<readonly string[]> => {
    const world = await running(scenario, false);
    freeze(world, EVERYBODY);
    if (isExempt) unavailableOf(world).exemptions.set(2, "region 2 is lost");
    await awaitBalance(world, 60_000);
    await awaitRelease(world);
    await awaitSpaceBound(world);
    assert.is(violation(world), "none");
    return (["balance", "leaks", "disk space"] as const).filter((one) =>
      world.checks.counts.has(one),
    );
  };
  const single = { ...THREE, cluster: { stores: [1], members: [1], replicas: [1] } };
  assert.equal(await judged(THREE, false), ["balance", "leaks", "disk space"]);
  assert.equal(await judged(single, false), ["leaks", "disk space"]);
  assert.equal(await judged(THREE, true), []);
});

test.run();
