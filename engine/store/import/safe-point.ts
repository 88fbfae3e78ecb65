/** A delayed `KvImport` must not bring back a key whose delete has been collected. */
import { type Context, ImportRequest } from "../../protocol/gen/kvrpcpb.ts";
import { safePointFor } from "../../region/safe-point.ts";
import type { ImportTurn } from "./turn.ts";

export const UNKNOWN_SAFE_POINT = "the store has not received the GC safe point from PD yet";

export function safePointProblem(
  turn: ImportTurn,
  context: Context | undefined,
  commitTs: bigint,
): string | undefined {
  const safePoint = safePointFor(turn, {
    method: "KvImport",
    request: ImportRequest.make({ context }),
  });
  if (safePoint === undefined) return UNKNOWN_SAFE_POINT;
  if (commitTs > safePoint) return undefined;
  return `commit_version ${commitTs} is not above the GC safe point ${safePoint}`;
}
