/**
 * Most stores fail, and the operator runs unsafe recovery. Acknowledged inserts are excused only in
 * the ranges that PD reports, and only if no survivor had them. The audit demands all others.
 */
import { type Key, inRange } from "../../../engine/base/bytes.ts";
import { all } from "../../../engine/placement/catalog/registry.ts";
import { StoreState } from "../../../engine/protocol/gen/metapb.ts";
import { storeById } from "../../../engine/placement/catalog/stores.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import type { Replica } from "../../../engine/region/replica.ts";
import { passed } from "../../checkers/verdict.ts";
import { orderLeader } from "../../cluster/admin.ts";
import { crash, loseDisk, startLater } from "../../kernel/machines/process.ts";
import type { StoreMachine, World } from "../../kernel/world.ts";
import { below, between, chance, sample, type Random } from "../../base/random.ts";
import { narrateNow } from "../../base/trace/trace.ts";
import { beginCall } from "../../kernel/transport.ts";
import { callOf } from "../../workloads/calls.ts";
import type { Inserts } from "../../workloads/inserts.ts";
import { leaderCatalog, type Script, waitForCluster, waitMs, wronglyAdmitted } from "./disaster.ts";
import { contextOf, replicasOf } from "../../cluster/replicas.ts";
import { survivingKeysOf } from "../../checkers/survivors.ts";
import { damageSurvivor } from "./damaged-survivor.ts";

export function* failStores(world: World, random: Random, inserts: Inserts): Script {
  yield* waitForCluster(world);
  yield* waitMs(between(random, 0, 3000));
  for (let splits = between(random, 4, 10); splits > 0; splits--) {
    const keys = [1, 3].map(
      (first) => `s/client${between(random, first, first + 1)}/0000${below(random, 6)}` as Key,
    );
    splitAt(world, keys);
    yield* waitMs(between(random, 50, 200 * splits));
  }
  const isChanging = ({ merge, configuration }: Replica): boolean =>
    merge !== undefined || configuration.outgoing.length > 0;
  for (
    let left = below(random, 20);
    left > 0 && !world.stores.flatMap(replicasOf).some(isChanging);
    left--
  )
    yield "a merge or a membership change";
  const failed = sample(random, world.stores, between(random, 2, world.stores.length - 1));
  for (const machine of failed) {
    yield* waitMs(chance(random, 500_000) ? 0 : below(random, 200));
    narrateNow(world, "fault", `${machine.name} fails`);
    crash(world, machine, "power");
    machine.status = "broken";
  }
  const failedUs = world.timeUs;
  yield* damageSurvivor(
    world,
    world.stores.filter((machine) => !failed.includes(machine)),
  );
  const stores = failed.map(({ id }) => id);
  const returning = failed.filter(() => chance(random, 400_000));
  const affected = yield* runRecovery(world, random, stores, returning);
  voteOnRemovedStore(world);
  yield* waitMs(returning.length * 500);
  yield* returnUnlisted(world, failed);
  for (const machine of failed) {
    if (machine.state?.pd.registration.type === "joined")
      wronglyAdmitted(world, machine, "has joined again after its removal");
    loseDisk(world, machine);
    startLater(world, machine, 100_000);
  }
  // The operator has accepted losses in the reported ranges. A report excuses nothing that a
  // survivor could read, whether or not its replica was quarantined.
  const isExcused = (key: Key): boolean =>
    !survivingKeysOf(world).has(key) && affected.some(({ start, end }) => inRange(key, start, end));
  inserts.mayBeLost = (key, beganUs) => beganUs <= failedUs && isExcused(key);
  for (const [key, value] of inserts.acknowledged) {
    if (!isExcused(key)) continue;
    inserts.acknowledged.delete(key);
    inserts.unknown.set(key, value);
  }
  passed(world, "disaster recovery");
}

/** By mistake, the operator makes a removed store the only voter of its regions. PD must refuse. */
function voteOnRemovedStore(world: World): void {
  const catalog = leaderCatalog(world);
  if (catalog === undefined) return;
  for (const { region } of all(catalog.regions)) {
    const peer = region.peers.find(
      ({ storeId }) => storeById(catalog.stores, storeId)?.state === StoreState.Tombstone,
    );
    if (peer === undefined) continue;
    orderLeader(world, { type: "cancel_operator", region: region.id });
    orderLeader(world, {
      type: "rearrange_region",
      region: region.id,
      voters: [peer.storeId],
      learners: [],
    });
  }
}

/** The operator removes the tombstones, and then starts the failed stores. */
function* returnUnlisted(world: World, failed: readonly StoreMachine[]): Script {
  const listed = (): readonly StoreMachine[] | undefined => {
    const stores = leaderCatalog(world)?.stores;
    return stores && failed.filter(({ id }) => storeById(stores, id) !== undefined);
  };
  while (listed()?.length !== 0) {
    orderLeader(world, { type: "change_policy", changes: [{ type: "remove_tombstones" }] });
    yield "the tombstones to be removed";
  }
  for (const machine of failed.filter(({ status }) => status === "broken")) {
    machine.status = "down";
    startLater(world, machine, 1);
  }
  yield* waitMs(1000);
  for (const one of listed() ?? []) wronglyAdmitted(world, one, "has registered after its removal");
}

/** Asks the stores, because PD splits only at encoded keys. */
function splitAt(world: World, keys: readonly Key[]): void {
  for (const machine of world.stores) {
    for (const { region, peer, raft } of replicasOf(machine)) {
      const splitKeys = keys.filter((key) => inRange(key, region.startKey, region.endKey));
      if (raft.role !== "leader" || splitKeys.length === 0) continue;
      const call = callOf("SplitRegion", contextOf(region, peer), { splitKeys, isRawKv: true });
      const owner = { type: "callback", answered: () => undefined } as const;
      beginCall(world, world.clients[0]!.node, machine, call, 1_000_000, owner);
    }
  }
}

/** The first run may time out or be aborted. Failed stores return at any time after it began. */
function* runRecovery(
  world: World,
  random: Random,
  stores: readonly number[],
  returning: readonly StoreMachine[],
): Generator<string, readonly KeyRange[]> {
  const firstTimeoutMs = chance(random, 300_000) ? between(random, 500, 3000) : 600_000;
  for (;;) {
    const recovery = leaderCatalog(world)?.recovery;
    const run = recovery?.run;
    const isFinished = run !== undefined && run.endedMs > 0 && run.failure === "";
    for (const machine of run === undefined ? [] : returning) {
      if (machine.status !== "broken" || !(isFinished || chance(random, 20_000))) continue;
      machine.status = "down";
      startLater(world, machine, 1);
    }
    if (recovery !== undefined && isFinished) return recovery.affected;
    if (run?.endedMs === 0) {
      if (run.number === 1 && chance(random, 3000)) orderLeader(world, { type: "abort_recovery" });
    } else if (recovery !== undefined) {
      orderLeader(world, {
        type: "remove_failed_stores",
        stores,
        timeoutMs: run === undefined ? firstTimeoutMs : 600_000,
      });
    }
    yield "unsafe recovery to finish";
  }
}
