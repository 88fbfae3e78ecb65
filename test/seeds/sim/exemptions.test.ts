/** What counts as an excuse for who has not recovered. */
import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { EMPTY_KEY } from "../../../engine/base/bytes.ts";
import type { LogIndex, PeerId } from "../../../engine/base/ids.ts";
import * as idMap from "../../../engine/base/id-map.ts";
import { inForce } from "../../../engine/raft/configuration.ts";
import { withReplica } from "../../../engine/region/replica.ts";
import { damageOf } from "../../../engine/storage/table/open-table.ts";
import { lostQuorums } from "../../../scenarios/lost-quorums.ts";
import { lacks } from "../../../sim/checkers/convergence.ts";
import { build } from "../../../sim/build.ts";
import { exemptionOf } from "../../../sim/liveness/exemptions/exemption.ts";
import { lostData } from "../../../sim/liveness/exemptions/lost-data.ts";
import { lostQuorum } from "../../../sim/liveness/exemptions/lost-quorum.ts";
import { lostAt } from "../../../sim/liveness/exemptions/lost-ranges.ts";
import { freeze } from "../../../sim/liveness/freeze.ts";
import { heal, recover } from "../../../sim/liveness/phase.ts";
import { crash } from "../../../sim/kernel/machines/process.ts";
import type { Machine, StoreMachine } from "../../../sim/kernel/world.ts";
import { cut } from "../../../sim/network/network.ts";
import { startServers } from "../../../sim/run.ts";
import { checkInserts } from "../../../sim/workloads/audit.ts";
import { runUntil } from "../../../sim/kernel/loop.ts";
import { suite } from "../../harness.ts";
import { lose, QUICK, running, THREE, violation, without } from "../../rig/sim/running.ts";
import { type Placed, placedReplicas, replicasOf } from "../../../sim/cluster/replicas.ts";
import { EVERYBODY, type LeftOut, type PermanentFault } from "../../../sim/cluster/left-out.ts";
import { groupChecker } from "../../../sim/checkers/group.ts";
import { unavailableOf } from "../../../sim/cluster/unavailable.ts";
import { rearrange } from "../../../sim/workloads/operators.ts";

const test = suite("sim/exemptions");

test("a leader that never sends to one follower is no excuse, in a core either", async () => {
  for (const leftOut of [{}, { "pd 3": "down" }] as const) {
    const world = await running();
    freeze(world, without(world, leftOut));
    const one = world.stores.find((store) => replicasOf(store)[0]?.raft.role === "leader")!.node;
    const other = world.stores.find(({ node }) => node !== one)!.node;
    cut(world.network, [
      [one, other],
      [other, one],
    ]);
    await runUntil(world, world.timeUs + 8_000_000);
    const left = [...lacks(world)];
    assert.ok(left.length > 0, "something lacks");
    assert.ok(left.every((lack) => exemptionOf(world, lack) === undefined));
  }
});

test("followers whose election timers never fire are no excuse", async () => {
  const world = await running();
  const [leading] = world.stores.filter((store) =>
    replicasOf(store).some(({ raft }) => raft.role === "leader"),
  );
  if (leading === undefined) throw new Error("somebody leads");
  const leftOut: LeftOut = new Map<Machine, PermanentFault>([[leading, "down"]]);
  for (const store of world.stores) {
    const { state } = store;
    if (store === leading || state === undefined) continue;
    let { byId } = state.replicas;
    for (const replica of idMap.values(byId)) {
      // A hibernating follower sets its timer when it wakes.
      const never = Number.MAX_SAFE_INTEGER;
      const raft = { ...replica.raft, electionAtMs: never, timeoutMs: never };
      byId = idMap.set(byId, replica.region.id, withReplica(replica, { raft }));
    }
    store.state = { ...state, replicas: { ...state.replicas, byId } };
  }
  await heal(world, 10_000, leftOut);
  assert.match(violation(world), /^10 s after the faults ended region \d+ has no leader$/);
});

const nothing = (): boolean => false;

/** Its faults may cost a region its quorum. */
const FRAIL = { ...THREE, faults: lostQuorums.faults };

test("a quorum that is lost with its disks is an excuse that names both", async () => {
  const world = await running(FRAIL);
  lose(world, "store 1");
  lose(world, "store 3");
  await heal(world, 30_000, EVERYBODY);
  assert.is(violation(world), "none");
  const [exemption = ""] = unavailableOf(world).exemptions.values();
  assert.match(exemption, /^region \d+ has lost its quorum: 2 of its 3 voters are gone, /);
  assert.match(exemption, /peer \d+ on store 1 \(its disk was lost at 3\.000s\)/);
  assert.match(exemption, /peer \d+ on store 3 \(its disk was lost at 3\.000s\)/);
  assert.not.match(exemption, /store 2/);
});

test("what is not lost must go on, and is read by the auditor", async () => {
  const cluster = { stores: [4], members: [1], replicas: [3] };
  const { world, audit, inserts } = build({ ...FRAIL, cluster }, "1", drain, QUICK);
  startServers(world);
  for (const client of world.clients) client.start();
  await runUntil(world, 8_000_000);
  const [first, ...others] = [...placedReplicas(world).keys()];
  assert.ok(first !== undefined && others.length > 0, "there are several regions");
  const votersOf = (region: number) =>
    region === first ? ["store 1", "store 2", "store 3"] : ["store 2", "store 3", "store 4"];
  for (const region of [first, ...others])
    rearrange(world, { type: "rearrange_region", region, voters: votersOf(region), learners: [] });
  const isMoved = ([region, placed]: [number, readonly Placed[]]) =>
    placed.map(({ machine }) => machine.name).join() === votersOf(region).join();
  // Afterwards PD balances the regions again.
  while (![...placedReplicas(world)].every(isMoved)) {
    assert.ok(world.timeUs < 14_000_000, "the regions move");
    await runUntil(world, world.timeUs + 10_000);
  }
  lose(world, "store 1");
  lose(world, "store 2");
  await recover(world, audit, 60_000, EVERYBODY, undefined);
  checkInserts(world, audit, inserts);
  assert.is(violation(world), "none");
  assert.equal([...unavailableOf(world).exemptions.keys()], [first]);
  assert.is(unavailableOf(world).lost.length, 1);
  assert.ok(audit.done);
  const keys = [...audit.seen.keys()];
  assert.ok(keys.length > 0 && keys.every((key) => lostAt(world, key) === undefined));
});

test("a lost quorum is a violation where no fault may cost one", async () => {
  const world = await running();
  lose(world, "store 1");
  lose(world, "store 3");
  await heal(world, 10_000, EVERYBODY);
  assert.match(violation(world), /^10 s after the faults ended region \d+ has no leader$/);
  assert.is(unavailableOf(world).exemptions.size, 0);
});

test("who counts enough voters is stuck, too, where they have heard of a change that is not committed", async () => {
  const world = await running();
  const [group] = [...groupChecker(world).groups.values()].filter(({ region }) => region > 0);
  if (group === undefined) throw new Error("there is a region");
  lose(world, "store 3");
  assert.is(lostQuorum(world, group, nothing), undefined);
  const [one, two, three] = ["store 1", "store 2", "store 3"].map((name) =>
    [...group.members.values()].find(({ machine }) => machine.name === name),
  );
  if (one?.raft === undefined || two === undefined || three === undefined) {
    throw new Error("all stores have a replica");
  }
  const { log, history } = one.raft;
  const index = (log.last + 1) as LogIndex;
  const configuration = { ...inForce(history).configuration, voters: [one.peer, three.peer] };
  one.raft = {
    ...one.raft,
    log: { ...log, last: index },
    history: [...history, { index, configuration }],
  };
  assert.match(
    lostQuorum(world, group, nothing) ?? "none",
    /has lost its quorum: 1 of its 2 voters are gone, peer \d+ on store 3 /,
  );
});

test("a member whose store cannot split it off any more is as good as gone", async () => {
  const world = await running();
  const [group] = [...groupChecker(world).groups.values()].filter(({ region }) => region > 0);
  const two = world.stores.find(({ name }) => name === "store 2");
  if (group?.range === undefined || two === undefined) throw new Error("there is a region");
  const { region: id, range } = group;
  const replica = replicasOf(two).find(({ region }) => region.id === id);
  if (replica === undefined) throw new Error("all stores have a replica");
  lose(world, "store 3");
  // As if it had been split from region 99, and store 2 had not come to that yet.
  group.range = { ...range, version: range.version + 1 };
  group.members.delete(replica.peer.id as PeerId);
  const region = { ...replica.region, id: 99 };
  two.seen.clear();
  two.seen.set(99, withReplica(replica, { region }));
  two.state = undefined;
  assert.is(lostQuorum(world, group, nothing), undefined);
  const proof = lostQuorum(world, group, (other) => other === 99) ?? "none";
  assert.match(proof, /2 of its 3 voters are gone, /);
  assert.match(proof, /peer \d+ on store 2 \(region 99 is lost, and has not been split there\)/);
});

test("keys that the placement driver knows no region of are excused by the region that had them", async () => {
  const world = await running(FRAIL);
  for (const member of world.members) crash(world, member, "process");
  const lack = { text: "", of: { type: "range", start: EMPTY_KEY } } as const;
  assert.is(exemptionOf(world, lack), undefined);
  lose(world, "store 1");
  lose(world, "store 3");
  assert.match(
    exemptionOf(world, lack)?.text ?? "none",
    /^region \d+ has lost its quorum: 2 of its 3 /,
  );
});

test("a disk that is lost where a majority is left is made up for, and no excuse", async () => {
  const world = await running();
  lose(world, "store 2");
  await heal(world, 40_000, EVERYBODY);
  assert.is(violation(world), "none");
  assert.is(unavailableOf(world).exemptions.size, 0);
});

test("stores that are only down, cut off or left out are no excuse", async () => {
  for (const permanentFault of ["down", "cut off", "still"] as const) {
    const world = await running(THREE, false);
    await heal(
      world,
      8000,
      without(world, { "store 1": permanentFault, "store 3": permanentFault }),
    );
    assert.match(
      violation(world),
      /region \d+ has no leader/,
      `${permanentFault}: ${violation(world)}`,
    );
  }
});

test("one lost quorum excuses nothing else that has not converged", async () => {
  const cluster = { stores: [3], members: [3], replicas: [1] };
  const world = await running({ ...FRAIL, cluster });
  const placed = [...placedReplicas(world).values()][0]?.[0];
  if (placed === undefined) throw new Error("there is a region");
  const { name } = placed.machine;
  const other = world.stores.find((store) => store.name !== name);
  if (other === undefined) throw new Error("there is another store");
  lose(world, name);
  const before = unavailableOf(world).exemptions.size;
  crash(world, other, "process");
  freeze(world, EVERYBODY);
  other.incarnation += 1;
  await runUntil(world, world.timeUs + 5_000_000);
  const excused = [...lacks(world)].map((lack) => [lack.text, exemptionOf(world, lack)] as const);
  assert.is(before, 0);
  assert.ok(
    excused.some(
      ([text, exemption]) => text === `${other.name} is down` && exemption === undefined,
    ),
  );
  assert.ok(
    excused.some(([, exemption]) => exemption?.text.includes("has lost its quorum") === true),
  );
});

test("data that nobody has whole is an excuse only where the run itself has damaged it", async () => {
  const world = await running();
  const [region] = placedReplicas(world).keys();
  const group = groupChecker(world).groups.get(region ?? 0);
  if (region === undefined || group === undefined) throw new Error("there is a region");
  assert.is(lostData(world, group), undefined);
  const damage = (machine: StoreMachine): string => {
    const file = machine.disk.list().find((one) => one.startsWith("log"))!;
    for (const replica of replicasOf(machine)) {
      const damaged = { file, offset: 0, detail: "does not match", sinceMs: 0 };
      machine.seen.set(replica.region.id, withReplica(replica, { damaged }));
    }
    machine.state = undefined;
    return file;
  };
  const [one, two, three] = world.stores as [StoreMachine, StoreMachine, StoreMachine];
  const files = [one, two].map(damage);
  for (const [i, file] of files.entries()) (world.stores[i] as StoreMachine).disk.flip(file, 0, 1);
  assert.is(lostData(world, group), undefined, "the third is whole");
  for (const member of group.members.values()) {
    if (member.machine === three || member.raft === undefined) continue;
    const { log } = member.raft;
    const beyond = (log.last + 1) as LogIndex;
    member.raft = { ...member.raft, log: { ...log, base: beyond, last: beyond } };
  }
  assert.match(lostData(world, group) ?? "", /; too far behind is peer \d+$/);
  const last = damage(three);
  assert.is(lostData(world, group), undefined, "nobody has damaged the third: it is a bug");
  three.disk.flip(last, 0, 1);
  assert.match(
    lostData(world, group) ?? "",
    new RegExp(
      `^no replica has the complete data of region ${region}: damaged are \\S+ of peer \\d+ on`,
    ),
  );
});

test("latent damage is an excuse only if it is real, and a replica depends on a repair", async () => {
  const world = await running({ ...THREE, knobs: { ...THREE.knobs, memtableBytes: 4000 } });
  const groups = [...groupChecker(world).groups.values()].filter(({ region }) => region > 0);
  const isExcused = (): boolean => groups.some((group) => lostData(world, group) !== undefined);
  const report = (machine: StoreMachine, isReal: boolean): void => {
    const { storage } = machine.state!;
    const damage = storage.tree.version.levels.default
      .flat()
      .map((table) => damageOf(table, { offset: 0, reason: "corrupt", detail: "" }));
    const tree = { ...storage.tree, verifying: { ...storage.tree.verifying, damage } };
    machine.state = { ...machine.state!, storage: { ...storage, tree } };
    if (isReal) for (const { file } of damage) machine.disk.flip(file, 0, 1);
  };
  const [one, two, three] = world.stores as [StoreMachine, StoreMachine, StoreMachine];
  for (const machine of [one, two]) report(machine, true);
  const { state } = one;
  const quarantine = (change: { readonly isVoluntary?: true }): void => {
    const damaged = { file: one.disk.damaged()[0]!, offset: 0, detail: "", sinceMs: 0, ...change };
    for (const replica of one.seen.values())
      one.seen.set(replica.region.id, withReplica(replica, { damaged }));
    one.state = undefined;
  };
  quarantine({});
  assert.not(isExcused(), "the third is intact");
  report(three, false);
  assert.not(isExcused(), "no fault explains the third report");
  report(three, true);
  assert.ok(isExcused());
  quarantine({ isVoluntary: true });
  assert.not(isExcused(), "the first can return to service");
  one.state = state;
  assert.not(isExcused(), "all three serve");
});

test("data that only lost disks had is an excuse, too", async () => {
  const world = await running();
  const [region] = placedReplicas(world).keys();
  const group = groupChecker(world).groups.get(region ?? 0);
  if (group === undefined) throw new Error("there is a region");
  for (const machine of world.stores.slice(0, 2)) {
    const [replica] = replicasOf(machine);
    if (replica === undefined) throw new Error("all stores have a replica");
    // It waits for its first data.
    const blank = { ...replica.region, peers: [] };
    machine.seen.set(group.region, withReplica(replica, { region: blank }));
    machine.state = undefined;
  }
  assert.is(lostData(world, group), undefined, "the third has it");
  lose(world, "store 3");
  assert.match(
    lostData(world, group) ?? "",
    /^no replica has .* of region \d+: gone are peer \d+ on store 3 \(its disk was lost/,
  );
});

test.run();
