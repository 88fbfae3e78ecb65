/**
 * Notices a client that runs its own garbage collection, such as JuiceFS. Such a client relies on
 * snapshots as old as its own life time, so the built-in collector moves no safe point of its scope
 * until the client has been silent for several of those life times
 * (docs/design/transactions.md).
 */
import { physicalOf, Timestamp } from "../../base/timestamp.ts";
import { BUILT_IN_COLLECTOR } from "../../protocol/collector.ts";
import { secondsOf } from "../answer.ts";
import type { Command } from "../catalog/command.ts";
import { safePointsOf } from "../catalog/keyspace-gc.ts";
import { isUsedByTidb } from "../etcd/gc-keys.ts";
import { clientGcMark, clientGcUntil } from "../safe-point.ts";
import type { Turn } from "../turn.ts";
import type { PlacementCall } from "../types.ts";

/** JuiceFS keeps at least an hour, and may call only every second hour. */
const SILENT_LIFE_TIMES = 3;
const MAX_SILENCE_SECONDS = 7 * 24 * 3600;
/** The least `gc.life-time`: the built-in collector never passes a client that keeps less. */
const MIN_LIFE_TIME_MS = 1000;

/** Proposes the mark. Call it before `command` is proposed, so that the reply implies the mark. */
export function noteClientGc(turn: Turn, call: PlacementCall, command: Command): void {
  const { catalog, leadership } = turn.draft;
  const target = collectionTargetOf(call);
  if (target === 0n || command.type !== "safe_point" || leadership === undefined) return;
  const { keyspace } = command;
  const lifeTimeMs = leadership.oracle.allocator.physical - physicalOf(Timestamp(target));
  if (lifeTimeMs < MIN_LIFE_TIME_MS || isUsedByTidb(catalog, keyspace)) return;
  const now = secondsOf(turn.now);
  const seconds = Math.min(Math.ceil((SILENT_LIFE_TIMES * lifeTimeMs) / 1000), MAX_SILENCE_SECONDS);
  const expiresAt = now + 1 + seconds;
  const until = clientGcUntil(safePointsOf(catalog, keyspace));
  if (until >= expiresAt) return;
  turn.proposals.push({
    command: {
      ...command,
      command: { type: "set_barrier", barrier: clientGcMark(expiresAt), lenient: true },
    },
    purpose: { type: "client_gc" },
  });
  if (until > now) return;
  const message = "a client collects garbage: the built-in collector pauses";
  const fields = { ...(keyspace === undefined ? {} : { keyspace }), seconds };
  turn.effects.push({ type: "log", level: "info", message, fields });
}

/**
 * 0 for any other call. BR reads the safe point by an update to 0. The service safe point of
 * `gc_worker` does not count: a client that sets only that one frees no version.
 */
function collectionTargetOf({ method, request }: PlacementCall): bigint {
  switch (method) {
    case "UpdateGCSafePoint":
    case "UpdateGCSafePointV2":
      return request.safePoint;
    case "AdvanceTxnSafePoint":
      return request.header?.callerComponent === BUILT_IN_COLLECTOR ? 0n : request.target;
    default:
      return 0n;
  }
}
