/** Places the keys of a round in separate regions, and moves their leaders. */
import { inRange, Key, keyAfter } from "../../../../engine/base/bytes.ts";
import { encodeMemcomparable } from "../../../../engine/base/memcomparable.ts";
import { ClientError } from "../../../../client/core/errors.ts";
import type { Context } from "../../../../engine/protocol/gen/kvrpcpb.ts";
import { isDrained, isJoined } from "../../../../engine/store/query.ts";
import { giveStore } from "../../../kernel/inbox.ts";
import { crash, startLater } from "../../../kernel/machines/process.ts";
import type { Round } from "../round.ts";
import { heartbeatPlain, lockPlain } from "./plain.ts";
import { settleAll } from "./resolver.ts";
import type { TxnRound } from "./txn-round.ts";

import { replicasOf, type Placed } from "../../../cluster/replicas.ts";
import { rearrange, transfer as transferLeader } from "../../operators.ts";

const ZONES: readonly string[] = ["a", "b", "c"];

export interface Leader extends Placed {
  readonly route: Partial<Context>;
}

export async function useZones(round: TxnRound): Promise<void> {
  round.keys = ZONES.map((zone) => Key(`${zone}/${round.id}`));
  for (const zone of ZONES.slice(1).map((one) => Key(one))) {
    if ((await round.locate(zone)).start !== zone) await round.split(zone);
  }
  // The reads also wake the regions, and wait for their leaders.
  for (const key of round.keys)
    await round.send(key, "KvGet", { key, version: await round.timestamp() });
}

/** The replicas of the key's region, its leader first. */
export function peersOf({ world }: Round, key: Key): [Leader, ...Leader[]] {
  const all = world.stores
    .flatMap((machine) => replicasOf(machine).map((replica) => ({ machine, replica })))
    .filter(
      ({ replica: { region } }) =>
        region.peers.length > 0 &&
        inRange(encodeMemcomparable(key), region.startKey, region.endKey),
    )
    .map(({ machine, replica }) => {
      const route = {
        regionId: replica.region.id,
        regionEpoch: replica.region.regionEpoch,
        peer: replica.peer,
      };
      return { machine, replica, route };
    });
  const leader = all.find(({ replica }) => replica.raft.role === "leader");
  if (leader === undefined) throw new ClientError("timeout", `the region of ${key} has no leader`);
  // A removed replica lives until it learns of its removal.
  const members = leader.replica.region.peers.map(({ id }) => id);
  return [leader, ...all.filter((one) => one !== leader && members.includes(one.replica.peer.id))];
}

export async function moveLeader(round: TxnRound, key: Key): Promise<void> {
  const { world } = round;
  const [{ machine, replica }] = peersOf(round, key);
  const others = world.stores.filter((store) => store !== machine);
  const followers = others.filter(({ id }) =>
    replica.region.peers.some(({ storeId }) => storeId === id),
  );
  // A single replica moves with its leadership. Otherwise only a follower can take over.
  const target = round.oneOf(world.knobs.replicas > 1 && followers.length > 0 ? followers : others);
  const region = replica.region.id;
  let orderedMs = -Infinity;
  await round.until("a leader transfer", 20_000, () => {
    const there = replicasOf(target).find((one) => one.region.id === region);
    if (there?.raft.role === "leader" && there.region.peers.length === world.knobs.replicas)
      return true;
    if (round.nowMs - orderedMs < 2000) return false;
    orderedMs = round.nowMs;
    if (world.knobs.replicas > 1)
      transferLeader(world, { type: "transfer_region", region, store: target.name });
    else
      rearrange(world, { type: "rearrange_region", region, voters: [target.name], learners: [] });
    return false;
  });
  await round.send(key, "KvGet", { key, version: await round.timestamp() });
}

/** In-memory pessimistic locks survive a split and a leader transfer. */
export async function handoverRound(round: TxnRound): Promise<void> {
  await useZones(round);
  const key = round.oneOf(round.keys);
  round.keys = [key, keyAfter(key)];
  const txn = await round.begin(key);
  await lockPlain(round, txn, round.keys);
  const [before] = peersOf(round, key);
  // A single replica is moved by demoting its leader, which is no transfer.
  const splits = round.oneIn(3) || round.world.knobs.replicas === 1;
  await (splits ? round.split(keyAfter(key)) : moveLeader(round, key));
  await round.sleep(2 * round.world.knobs.tickMs);
  for (const primaryLock of round.keys) {
    const response = await heartbeatPlain(round, txn, primaryLock);
    if (splits && peersOf(round, key)[0].machine !== before.machine) continue;
    round.expectIfCalm(`a heartbeat after a ${splits ? "split" : "leader transfer"}`, response, {
      lockTtl: 3000,
    });
  }
  await settleAll(round);
  await round.check(true);
}

const WITHIN_MS = 20_000;

/** A store that stops cleanly first gives up its leaders, and loses no in-memory lock. */
export async function cleanStopRound(round: TxnRound): Promise<void> {
  const { world } = round;
  await useZones(round);
  const key = round.oneOf(round.keys);
  round.keys = [key];
  const txn = await round.begin(key);
  await lockPlain(round, txn, [key]);
  const [{ machine, replica }] = peersOf(round, key);
  const hasSuccessor = replica.configuration.voters.length === 3;
  if (!round.connection.isCalm) return settleAll(round);
  giveStore(world, machine, { type: "drain" });
  await round.until(
    "the store to drain",
    WITHIN_MS,
    () => machine.state === undefined || isDrained(machine.state),
  );
  const leads = replicasOf(machine).some(
    ({ region, raft }) => region.id === replica.region.id && raft.role === "leader",
  );
  crash(world, machine, "process");
  startLater(world, machine, 1);
  await round.until(
    "the store to return",
    WITHIN_MS,
    () => machine.state !== undefined && isJoined(machine.state),
  );
  // A restarted store does not vote for an election timeout, and the next round needs a settled
  // cluster.
  await round.sleep(3 * world.knobs.electionMs);
  round.expectIfCalm("whether a drained store still leads", leads && hasSuccessor, false);
  const response = await heartbeatPlain(round, txn, key);
  round.expectIfCalm("a heartbeat after a clean stop", response, { lockTtl: 3000 });
  await settleAll(round);
  await round.check(true);
}
