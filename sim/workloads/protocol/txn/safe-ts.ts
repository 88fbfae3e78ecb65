/**
 * The safe timestamp stops exactly below a lock, on every replica, and moves on after its commit.
 */
import { type Key, keyAfter } from "../../../../engine/base/bytes.ts";
import { encodeMemcomparable } from "../../../../engine/base/memcomparable.ts";
import { REPEATABLE } from "../../../../client/core/routing/cluster.ts";
import { type GetResponse, LeaderInfo, Op } from "../../../../engine/protocol/gen/kvrpcpb.ts";
import { ANY } from "../../../checkers/protocol/match.ts";
import type { StoreMachine } from "../../../kernel/world.ts";
import { endPlain, lockPlain, prewritePlain } from "./plain.ts";
import { peersOf, useZones } from "./leaders.ts";
import { settleAll } from "./resolver.ts";
import type { TxnRound } from "./txn-round.ts";

export async function safeTsRound(round: TxnRound): Promise<void> {
  if (round.connection.hasLeftovers) return;
  await useZones(round);
  const key = round.oneOf(round.keys);
  round.keys = [key, keyAfter(key)];
  // A pessimistic lock does not hold the safe timestamp back.
  await lockPlain(round, await round.begin(keyAfter(key)), [keyAfter(key)]);
  const txn = await prewritePlain(round, [key], () => round.oneOf([Op.Put, Op.Del]));
  const pushedTs = await round.timestamp();
  await round.send(key, "KvCheckTxnStatus", {
    primaryKey: key,
    lockTs: txn.startTs,
    callerStartTs: pushedTs,
  });
  await awaitSafeTs(round, key, pushedTs);
  for (const { machine, replica, route } of peersOf(round, key)) {
    const read = (version: bigint): Promise<GetResponse> =>
      round.callStore(machine, "KvGet", { key, version }, { ...route, staleRead: true });
    const dataIsNotReady = {
      regionId: replica.region.id,
      peerId: replica.peer.id,
      safeTs: pushedTs,
    };
    round.expectIfCalm("a stale read at the safe ts", await read(pushedTs), { notFound: true });
    const above = await read(pushedTs + 1n);
    // A leader with a lease falls back to a normal read, which meets the lock.
    const fellBack = replica.raft.role === "leader" && above.regionError === undefined;
    if (fellBack) round.expectIfCalm("the lock", above.error?.locked?.lockVersion, txn.startTs);
    else {
      const regionError = { message: ANY, dataIsNotReady };
      round.expectIfCalm("a stale read above it", above, { regionError });
    }
    const { safeTs } = await round.callStore(machine, "GetStoreSafeTS", {});
    round.expectIfCalm("the store's safe ts", safeTs, (ts: bigint) => ts > 0n && ts <= pushedTs);
  }
  await endPlain(round, txn, true);
  await checkLeader(round, key);
  const version = await round.timestamp();
  await awaitSafeTs(round, key, version);
  const readFrom = { replica: "any", stale: true, labels: undefined } as const;
  await round.sendByRegion([key], "KvGet", () => ({ key, version }), { ...REPEATABLE, readFrom });
  await settleAll(round);
  await round.check(true);
}

async function safeTsAt(round: TxnRound, machine: StoreMachine, key: Key): Promise<bigint> {
  const startKey = encodeMemcomparable(key);
  return (
    await round.callStore(machine, "GetStoreSafeTS", {
      keyRange: { startKey, endKey: keyAfter(startKey) },
    })
  ).safeTs;
}

async function awaitSafeTs(round: TxnRound, key: Key, ts: bigint): Promise<void> {
  for (const { machine } of peersOf(round, key)) {
    const withinMs = 3 * round.world.knobs.resolveMs + 500;
    await round.until(
      `the safe ts of ${machine.name}`,
      withinMs,
      async () => (await safeTsAt(round, machine, key)) >= ts,
    );
  }
}

/**
 * A store confirms a leader only if all its fields are right, and takes no safe ts from the future.
 */
async function checkLeader(round: TxnRound, key: Key): Promise<void> {
  const peers = peersOf(round, key);
  const { region, peer, raft, applied } = peers[0].replica;
  const { machine } = round.oneOf(peers);
  const epoch = region.regionEpoch!;
  const ts = round.latest + (10_000n << 18n);
  const right = LeaderInfo.make({
    regionId: region.id,
    peerId: peer.id,
    term: raft.term,
    regionEpoch: epoch,
  });
  const regions = [
    right,
    { ...right, readState: { appliedIndex: applied, safeTs: ts } },
    { ...right, readState: { appliedIndex: applied, safeTs: 1n } },
    { ...right, regionId: 1e9 },
    { ...right, peerId: peer.id + 1 },
    { ...right, term: raft.term + 1 },
    { ...right, regionEpoch: { ...epoch, version: epoch.version + 1 } },
    { ...right, regionEpoch: { ...epoch, confVer: epoch.confVer + 1 } },
  ];
  const response = await round.callStore(machine, "CheckLeader", { regions, ts });
  round.expectIfCalm("CheckLeader", response, { regions: [region.id, region.id, region.id], ts });
  round.expectIfCalm(
    "the safe ts after it",
    await safeTsAt(round, machine, key),
    (safe: bigint) => safe > 1n && safe < ts,
  );
}
