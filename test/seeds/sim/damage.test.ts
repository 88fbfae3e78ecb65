/** What may be damaged, and that damage which nobody did is told. */
import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { inForce, isJoint } from "../../../engine/raft/configuration.ts";
import { tableFile } from "../../../engine/storage/table/file.ts";
import { calm } from "../../../scenarios/calm.ts";
import { build, type Built } from "../../../sim/build.ts";
import { tablesOf } from "../../../sim/checkers/named-tables.ts";
import { DURABLE_COPIES } from "../../../sim/checkers/durability/quorums.ts";
import { checkTables } from "../../../sim/checkers/tables.ts";
import { expendable, sickStores } from "../../../sim/liveness/damage-budget.ts";
import { type Damage, damage, type DamageFaultEvent, drawDamage } from "../../../sim/faults/rot.ts";
import { crash, startLater } from "../../../sim/kernel/machines/process.ts";
import type { StoreMachine, World } from "../../../sim/kernel/world.ts";
import { type Random, randomOf } from "../../../sim/base/random.ts";
import type { Scenario } from "../../../sim/runs/scenario.ts";
import { runUntil } from "../../../sim/kernel/loop.ts";
import { suite } from "../../harness.ts";
import { QUICK } from "../../rig/sim/running.ts";
import { replicasOf } from "../../../sim/cluster/replicas.ts";
import { rearrange } from "../../../sim/workloads/operators.ts";

const test = suite("sim/damage");

/** Draws a blow and deals it. */
function damageTable(
  world: World,
  kinds: readonly Damage[],
  random: Random,
): DamageFaultEvent | undefined {
  const faultEvent = drawDamage(world, kinds, false, random);
  if (faultEvent !== undefined) assert.ok(damage(world, faultEvent));
  return faultEvent;
}

/** A world whose stores have tables, and read them from the disk. */
async function running(scenario: Scenario = calm): Promise<Built> {
  const workload = { ...scenario.workload, thinkMs: 60 };
  const knobs = { memtableBytes: 4000 };
  const built = build({ ...scenario, workload, knobs, extreme: ["cacheBytes"] }, "2", drain, QUICK);
  for (const machine of built.world.servers) startLater(built.world, machine, 1000);
  for (const client of built.world.clients) client.start();
  await runUntil(built.world, 4_000_000);
  assert.is(built.world.checks.violation, undefined);
  return built;
}

test("any one of three stores may be damaged, and no other until it is repaired", async () => {
  const { world } = await running();
  assert.is(expendable(world).length, 3);
  const random = randomOf("damage");
  assert.ok(damageTable(world, ["bad_sector"], random) !== undefined);
  const sick = [...sickStores(world)];
  assert.is(sick.length, 1);
  assert.equal(expendable(world), sick);
  for (let i = 0; i < 5; i++) damageTable(world, ["rot", "bad_sector", "stray_write"], random);
  assert.equal([...sickStores(world)], sick);
  // What is read of it puts its replicas out of service, and others make them anew.
  for (const { number } of tablesOf(sick[0]!)) {
    if (sick[0]!.disk.synced(tableFile(number))) sick[0]!.disk.flip(tableFile(number), 0, 1);
  }
  const told = (): boolean =>
    world.trace.lines.some(({ text }) => text.startsWith(`${sick[0]!.name}: corruption detected`));
  const healthy = (): boolean => replicasOf(sick[0]!).every(({ damaged }) => damaged === undefined);
  for (let i = 0; i < 40 && !(told() && healthy()); i++)
    await runUntil(world, world.timeUs + 100_000);
  assert.is(world.checks.violation, undefined);
  assert.ok(told() && healthy());
});

test("where a region has one copy nothing may be damaged", async () => {
  const { world } = await running({ ...calm, cluster: { ...calm.cluster, replicas: [1] } });
  assert.ok(world.stores.some((machine) => tablesOf(machine).length > 0));
  assert.is(damageTable(world, ["rot"], randomOf("damage")), undefined);
});

test("where regions may lose replicas, those that are left are whole", async () => {
  const cluster = { stores: [5], members: [1], replicas: [5] };
  for (const [replicaCounts, most] of [
    [[], 2],
    [[3, 5], 1],
  ] as const) {
    const { world } = await running({
      ...calm,
      cluster,
      workload: { ...calm.workload, replicaCounts },
    });
    const random = randomOf("damage");
    for (let i = 0; i < 30; i++) damageTable(world, ["rot"], random);
    assert.is(sickStores(world).size, most);
  }
});

test("a peer that a pending entry makes the only voter is not damaged", async () => {
  const { world } = await running();
  const region = world.stores.flatMap(replicasOf)[0]?.region.id ?? 0;
  const raftsOn = (store: StoreMachine) =>
    replicasOf(store).flatMap((replica) => (replica.region.id === region ? replica.raft : []));
  const successor = world.stores.find((store) => raftsOn(store)[0]?.role === "follower")!;
  rearrange(world, { type: "rearrange_region", region, voters: [successor.name], learners: [] });
  const isLogged = (): boolean =>
    world.stores.flatMap(raftsOn).some(({ history }) => isJoint(inForce(history).configuration));
  for (let i = 0; i < 50_000 && !isLogged(); i++) await runUntil(world, world.timeUs + 100);
  assert.ok(isLogged());
  // The wish is forgotten with them.
  for (const member of world.members) crash(world, member, "process");
  assert.not(expendable(world).includes(successor));
});

test("a region is never to be mostly where data are damaged, whichever comes first", async () => {
  const { world } = await running();
  const [one, two] = world.stores as [StoreMachine, StoreMachine];
  const region = replicasOf(one)[0]?.region.id ?? 0;
  const alone = { type: "rearrange_region", region, voters: [two.name], learners: [] } as const;
  assert.ok(rearrange(world, alone));
  assert.not(expendable(world).includes(two), "wished to be the only one");
  assert.ok(expendable(world).includes(one));
  const random = randomOf("damage");
  assert.ok(damageTable(world, ["bad_sector"], random) !== undefined);
  const sick = [...sickStores(world)][0]?.name ?? "";
  assert.is(rearrange(world, { ...alone, voters: [sick] }), false);
  assert.ok(rearrange(world, { ...alone, voters: [two.name], learners: [sick] }));
});

test("a table that is missing or changed without a fault is reported with its file", async () => {
  const { world } = await running();
  checkTables(world);
  assert.is(world.checks.violation, undefined);
  const machine = world.stores.find((store) => tablesOf(store).length > 0);
  const file = tableFile(tablesOf(machine!)[0]!.number);
  // That check would report the truncation first.
  world.checks.ignored = new Set([DURABLE_COPIES]);
  machine!.disk.perform({ type: "truncate", file, size: 10 }, () => 0.5);
  checkTables(world);
  const { check, text } = world.checks.violation ?? { check: "none", text: "" };
  assert.is(check, "tables");
  assert.ok(text.includes(file), text);
});

test.run();
