/** That strikes do what their words say, and end. */
import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { calm } from "../../../scenarios/calm.ts";
import { SCENARIOS } from "../../../scenarios/index.ts";
import { build } from "../../../sim/build.ts";
import { scheduleText } from "../../../sim/runs/schedule-text/write.ts";
import { decisionsOf, drawsOf } from "../../../sim/base/decisions/decisions.ts";
import { explicitSchedule } from "../../../sim/base/decisions/explicit-schedule.ts";
import { createDecisionLog } from "../../../sim/base/decisions/decision-log.ts";
import { drawFlapping, drawSwizzle } from "../../../sim/faults/flapping.ts";
import {
  injectFault,
  definitionOf,
  type FaultEvent,
  describeFault,
} from "../../../sim/faults/fault-event.ts";
import { startLater } from "../../../sim/kernel/machines/process.ts";
import type { StoreMachine, World } from "../../../sim/kernel/world.ts";
import { isCut } from "../../../sim/network/network.ts";
import { drawCut, type Shape } from "../../../sim/network/topology.ts";
import type { Scenario } from "../../../sim/runs/scenario.ts";
import { suite } from "../../harness.ts";
import { normalized, scheduleIn } from "../../rig/sim/playing.ts";
import { QUICK } from "../../rig/sim/running.ts";
import { runUntil } from "../../../sim/kernel/loop.ts";
import { trapsOf } from "../../../sim/faults/traps.ts";

const test = suite("sim/faults");

const THREE: Scenario = {
  ...calm,
  cluster: { stores: [3], members: [3], replicas: [3] },
  workload: { ...calm.workload, thinkMs: 40 },
  settings: "usual",
};

async function running(): Promise<World> {
  const { world } = build(THREE, "1", drain, QUICK);
  for (const machine of world.servers) startLater(world, machine, 1000);
  for (const client of world.clients) client.start();
  await runUntil(world, 2_500_000);
  assert.is(world.checks.violation, undefined);
  return world;
}

const storesOf = (world: World): [StoreMachine, StoreMachine, StoreMachine] =>
  world.stores as [StoreMachine, StoreMachine, StoreMachine];

for (const after of ["send", "write", "reply"] as const) {
  test(`a trap behind a ${after} springs in the middle of a step, once`, async () => {
    const world = await running();
    const [store] = storesOf(world);
    const faultEvent: FaultEvent = {
      type: "trap",
      machine: store.name,
      after,
      skip: 2,
      power: false,
      downUs: 50_000,
    };
    assert.ok(injectFault(world, "trap", faultEvent, 60_000_000));
    const { starts } = store;
    for (let i = 0; i < 200 && store.starts === starts; i++)
      await runUntil(world, world.timeUs + 100_000);
    // Long enough for the store to rejoin its groups and to pass the same point again.
    await runUntil(world, world.timeUs + 2_000_000);
    assert.is(world.checks.violation, undefined);
    assert.is(store.starts, starts + 1);
    assert.is(trapsOf(world).get(store), undefined);
    const told = world.trace.lines.filter(({ text }) =>
      text.includes(`during a step, after a ${after}`),
    );
    assert.is(told.length, 1, "the fall is told");
  });
}

test("a trap that nobody falls into is taken away", async () => {
  const world = await running();
  const [store] = storesOf(world);
  const faultEvent: FaultEvent = {
    type: "trap",
    machine: store.name,
    after: "send",
    skip: 1_000_000,
    power: true,
    downUs: 1,
  };
  assert.ok(injectFault(world, "trap", faultEvent, 100_000));
  assert.ok(trapsOf(world).get(store));
  await runUntil(world, world.timeUs + 200_000);
  assert.is(trapsOf(world).get(store), undefined);
});

test("links that flap are cut and whole in turn, and whole in the end", async () => {
  const world = await running();
  const faultEvent = drawFlapping(world, "servers", drawsOf(world.decisions, "fault/flap 1/1"));
  assert.ok(faultEvent);
  const even: FaultEvent = { ...faultEvent, cutUs: 100_000, wholeUs: 50_000 };
  assert.ok(injectFault(world, "flap", even, 400_000));
  const [one, other] = [faultEvent.links[0]?.[0], faultEvent.links[0]?.[1]].map(
    (name) => world.servers.find((server) => server.name === name)?.node ?? 0,
  ) as [number, number];
  const seen: string[] = [];
  for (let i = 0; i < 14; i++) {
    seen.push(isCut(world.network, one, other) ? "-" : "+");
    await runUntil(world, world.timeUs + 50_000);
  }
  assert.match(seen.join(""), /^--\+--\+--\+\+\+\+\+\+$|^--\+--\+--\++$/);
});

test("a swizzle stalls one node after the other and frees them in another order", async () => {
  const world = await running();
  for (let i = 0; i < 20; i++) {
    const random = drawsOf(world.decisions, `fault/swizzle 1/${i}`);
    const faultEvent = drawSwizzle(world, "servers", 2_000_000, random);
    assert.ok(faultEvent);
    const starts = faultEvent.nodes.map(({ fromUs }) => fromUs);
    assert.is(new Set(starts).size, starts.length, "no two at once");
    for (const { fromUs, untilUs } of faultEvent.nodes) assert.ok(fromUs < untilUs);
  }
});

test("a rack goes down together, and alone", async () => {
  for (const loses of ["power", "network"] as const) {
    const world = await running();
    const servers = ["store 2", "pd 2"].map((machine) => ({ machine, afterUs: 1000 }));
    assert.ok(
      injectFault(world, "rack", { type: "rack", rack: "rack 2", loses, servers }, 500_000),
    );
    const inside = world.servers.filter(({ name }) => name.endsWith(" 2"));
    const outside = world.servers.filter(({ name }) => !name.endsWith(" 2"));
    for (const { status } of inside) assert.is(status, loses === "power" ? "down" : "up");
    for (const { status } of outside) assert.is(status, "up");
    for (const { node } of inside) {
      const cuts = world.servers.filter((other) => isCut(world.network, node, other.node));
      assert.equal(cuts, loses === "network" ? outside : []);
    }
    await runUntil(world, world.timeUs + 1_000_000);
    for (const { node, status } of world.servers) {
      assert.is(status, "up");
      assert.not(world.servers.some((other) => isCut(world.network, node, other.node)));
    }
  }
});

test("a server that is restarted with other settings is still the same, and its lease follows its timeout", async () => {
  const world = await running();
  const [store] = storesOf(world);
  const before = store.config;
  const { id } = store;
  const settings = { electionMs: 2000, memtableBytes: 2000, compression: "lz4" } as const;
  const faultEvent: FaultEvent = { type: "reconfigure", machine: store.name, settings };
  assert.ok(injectFault(world, "reconfigure", faultEvent, 100_000));
  await runUntil(world, world.timeUs + 10_000_000);
  assert.is(world.checks.violation, undefined);
  const { config } = store;
  assert.is(store.status, "up");
  assert.is(store.id, id);
  assert.is(config.address, before.address);
  assert.equal(config.labels, before.labels);
  assert.is(config.region.raft.leaseMs, 1600);
  assert.is(config.region.raft.electionMs, 2000);
  assert.is(config.memtableBytes, 2000);
  assert.is(config.storage.lsm.codecs[0], "lz4");
});

test("whatever strikes can be told, written down and read again", async () => {
  const world = await running();
  const found = SCENARIOS.filter(({ name }) => /^(swarm-transactions|rearrangements)$/.test(name));
  const types = new Set<string>();
  const faultEvents = found
    .flatMap(({ faults }) => faults)
    .flatMap((fault, i) => {
      const definition = definitionOf(fault);
      if ("start" in definition) return [];
      const random = drawsOf(world.decisions, `fault/${fault.type} ${i}/1`);
      const faultEvent = definition.draw(world, random, fault, 1_000_000);
      if (faultEvent === undefined) return [];
      types.add(faultEvent.type);
      assert.ok(describeFault(faultEvent, 1_000_000).length > 10, faultEvent.type);
      return { name: `fault/${fault.type}`, atUs: 1, lastsUs: 1_000_000, strike: faultEvent };
    });
  for (const type of ["flap", "swizzle", "rack", "trap", "rearrange_region", "wipe", "log_rot"]) {
    assert.ok(types.has(type), type);
  }
  const schedule = { ...explicitSchedule(createDecisionLog()), strikes: faultEvents };
  const file = { scenario: "swarm", seed: "1", check: "", text: "", schedule };
  assert.equal(normalized(scheduleIn(scheduleText(file)).schedule), normalized(schedule));
});

test("partitions say who does not reach whom", () => {
  const random = drawsOf(decisionsOf("partitions"), "any");
  const nodes = ["store 1", "store 2", "pd 1", "client1", "client2"];
  const told = (shape: Shape, names: readonly string[] = nodes): string => {
    const places = names.map((_, i) => i);
    const { links, nodes: order } = drawCut(shape, places, random);
    const called = (place: number): string => names[place] as string;
    const named = links.map(([from, to]) => [called(from), called(to)] as const);
    const faultEvent = { type: "cut", shape, nodes: order.map(called), links: named } as const;
    return describeFault(faultEvent, 2_000_000);
  };
  const one = String.raw`(store \d|pd 1|client\d)`;
  const side = String.raw`(store \d|pd 1|\d clients?)(, (store \d|pd 1|\d clients?))*`;
  const words: readonly (readonly [Shape, string])[] = [
    ["isolate", `${one} is cut off from all other nodes for 2.000s`],
    ["mute", `${one} can send to no other node for 2.000s`],
    ["deaf", `${one} receives from no other node for 2.000s`],
    ["halves", `partition for 2.000s: ${side} \\| ${side}`],
    ["one_way", `partition for 2.000s: ${side} cannot send to ${side}`],
    ["bridge", `partition for 2.000s: ${side} \\| ${side}, and ${one} reaches both`],
    ["star", `partition for 2.000s: the other nodes reach only ${one}`],
    ["ring", `partition for 2.000s: neighbours alone reach each other in a ring, ${one} - .*`],
  ];
  for (const [shape, pattern] of words) assert.match(told(shape), new RegExp(`^${pattern}$`));
  assert.match(told("mute", ["store 1", "store 2"]), /can send to no other store/);
  assert.match(told("mute", ["store 1", "pd 1"]), /can send to no other server/);
});

test.run();
