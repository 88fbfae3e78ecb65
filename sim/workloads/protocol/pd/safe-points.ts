/** Moves safe points and barriers among a few adjacent timestamps, as GC workers, BR and CDC do. */
import { composeTimestamp } from "../../../../engine/base/timestamp.ts";
import { ANY } from "../../../checkers/protocol/match.ts";
import { FOREVER, gcModel, PD_OK } from "../../../checkers/protocol/pd/gc-model.ts";
import { linearize } from "../../../checkers/protocol/search.ts";
import { below } from "../../../base/random.ts";
import type { PdRound } from "../pd-round.ts";
import { bytesOf } from "../round.ts";

const SERVICES: readonly string[] = ["br", "cdc"];
const SPAN = 12;

export async function safePointRound(round: PdRound): Promise<void> {
  await round.quiesce();
  for (const barrierId of SERVICES) {
    await round.ask("DeleteGCBarrier", { barrierId });
    await round.ask("DeleteGlobalGCBarrier", { barrierId });
  }
  if (round.oneIn(4)) await expireBarrier(round);
  await round.quiesce();
  const { gcState } = await round.ask("GetGCState");
  const { timestamp: external } = await round.ask("GetExternalTimestamp");
  const { timestamp } = await round.ask("Tso", { count: SPAN });
  const last = composeTimestamp(timestamp!.physical, timestamp!.logical);
  await round.runCallers(() => {
    const back = Math.max(0, SPAN - Math.floor(round.attempts.length / 8) - below(round.random, 4));
    return sendGcRequest(round, round.oneIn(15) ? last + (3_600_000n << 18n) : last - BigInt(back));
  });
  await round.ask("GetAllKeyspacesGCStates");
  const initial = { gc: gcState!.gcSafePoint, txn: gcState!.txnSafePoint, external, barriers: [] };
  round.conclude(linearize(gcModel(initial, last), round.attempts), round.attempts);
}

function sendGcRequest(round: PdRound, ts: bigint): Promise<unknown> {
  const id = round.oneOf(round.oneIn(5) ? ["gc_worker", "gc_worker", ""] : SERVICES);
  const ttl = round.oneOf([0n, 1000n, FOREVER, FOREVER]);
  const keyspace = round.oneIn(2)
    ? ({ case: "keyspaceId", value: 0xffff_ffff } as const)
    : undefined;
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
async function expireBarrier(round: PdRound): Promise<void> {
  const target = await round.connection.cluster.placement.timestamp(round.backoff());
  await round.ask("SetGCBarrier", {
    barrierId: SERVICES[0]!,
    barrierTs: target - 1n,
    ttlSeconds: 1n,
  });
  await round.sleep(1300);
  await round.expectAnswer(
    "AdvanceTxnSafePoint",
    { target },
    { ...PD_OK, oldTxnSafePoint: ANY, newTxnSafePoint: target },
  );
}
