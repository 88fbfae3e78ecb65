/** Moves safe points and barriers among a few adjacent timestamps, as GC workers, BR and CDC do. */
import { composeTimestamp } from "../../../../engine/base/timestamp.ts";
import type { GCState, KeyspaceScope } from "../../../../engine/protocol/gen/pdpb.ts";
import { ANY } from "../../../checkers/protocol/match.ts";
import { FOREVER, gcModel, PD_OK } from "../../../checkers/protocol/pd/gc-model.ts";
import { linearize } from "../../../checkers/protocol/search.ts";
import { below } from "../../../base/random.ts";
import type { PdRound } from "../pd-round.ts";
import { bytesOf } from "../round.ts";

const SERVICES: readonly string[] = ["br", "cdc"];
const SPAN = 12;

export async function safePointRound(round: PdRound): Promise<void> {
  // With keyspaces, the default one is listed too.
  const count = (round.world.members[0]!.config.keyspaces?.length ?? -1) + 2;
  const scopes = async (): Promise<readonly GCState[]> =>
    (await round.ask("GetAllKeyspacesGCStates")).gcStates;
  await round.until("the keyspaces", 10_000, async () => (await scopes()).length >= count);
  await round.quiesce();
  const ids = (await scopes()).map(({ keyspaceScope }) => keyspaceScope!.keyspace);
  for (const barrierId of SERVICES) {
    for (const keyspace of ids)
      await round.ask("DeleteGCBarrier", { barrierId, keyspaceScope: { keyspace } });
    await round.ask("DeleteGlobalGCBarrier", { barrierId });
  }
  if (round.oneIn(4)) await expireBarrier(round, { keyspace: ids.at(-1) });
  await round.quiesce();
  const states = await scopes();
  const { timestamp: external } = await round.ask("GetExternalTimestamp");
  const { timestamp } = await round.ask("Tso", { count: SPAN });
  const last = composeTimestamp(timestamp!.physical, timestamp!.logical);
  const named = [undefined, ...round.someOf(ids, 3)];
  await round.runCallers(() => {
    const back = Math.max(0, SPAN - Math.floor(round.attempts.length / 8) - below(round.random, 4));
    const ts = round.oneIn(15) ? last + (3_600_000n << 18n) : last - BigInt(back);
    return sendGcRequest(round, ts, round.oneOf(named));
  });
  await round.ask("GetAllKeyspacesGCStates");
  const initial = states.map((state, i) => ({
    id: ids[i]!.value as number,
    isKeyspaceLevel: state.isKeyspaceLevelGc,
    gc: state.gcSafePoint,
    txn: state.txnSafePoint,
    external,
    barriers: [],
  }));
  round.conclude(linearize(gcModel(initial, last), round.attempts), round.attempts);
}

function sendGcRequest(
  round: PdRound,
  ts: bigint,
  keyspace: KeyspaceScope["keyspace"],
): Promise<unknown> {
  const id = round.oneOf(round.oneIn(5) ? ["gc_worker", "gc_worker", ""] : SERVICES);
  const ttl = round.oneOf([0n, 1000n, FOREVER, FOREVER]);
  // Each request takes the fields that it has.
  const fields = {
    keyspace,
    keyspaceScope: { keyspace },
    target: ts,
    safePoint: ts,
    barrierTs: ts,
    timestamp: ts,
    barrierId: id,
    serviceId: bytesOf(id),
    ttl,
    ttlSeconds: ttl,
    excludeGcBarriers: round.oneIn(3),
    excludeGlobalGcBarriers: round.oneIn(3),
    includeGlobalGcBarriers: round.oneIn(2),
  };
  const method = round.oneOf([
    "AdvanceTxnSafePoint",
    "AdvanceTxnSafePoint",
    "AdvanceGCSafePoint",
    "UpdateGCSafePoint",
    "UpdateGCSafePointV2",
    "UpdateServiceGCSafePoint",
    "UpdateServiceSafePointV2",
    "SetGCBarrier",
    "SetGlobalGCBarrier",
    "DeleteGCBarrier",
    "DeleteGlobalGCBarrier",
    "SetExternalTimestamp",
    "GetExternalTimestamp",
    "GetGCState",
    "GetAllKeyspacesGCStates",
    "GetGCSafePoint",
    "GetGCSafePointV2",
    "GetAllGCSafePointV2",
  ]);
  return round.ask(method, fields);
}

/** A barrier stops holding the safe point after its TTL. */
async function expireBarrier(round: PdRound, keyspaceScope: KeyspaceScope): Promise<void> {
  const target = await round.connection.cluster.placement.timestamp(round.backoff());
  await round.ask(round.oneOf(["SetGCBarrier", "SetGlobalGCBarrier"]), {
    keyspaceScope,
    barrierId: SERVICES[0]!,
    barrierTs: target - 1n,
    ttlSeconds: 1n,
  });
  await round.sleep(1300);
  await round.expectAnswer(
    "AdvanceTxnSafePoint",
    { target, keyspaceScope },
    { ...PD_OK, oldTxnSafePoint: ANY, newTxnSafePoint: target },
  );
}
