/** `KvImport` from a client: one batch of an ingestion, without a staging file. */
import { allows } from "../../base/features.ts";
import type { Ticket } from "../../base/ids.ts";
import { refuseCall } from "../../mvcc/calls.ts";
import { type ImportRequest, Op } from "../../protocol/gen/kvrpcpb.ts";
import { readIndexNotReady } from "../../region/errors.ts";
import { reply } from "../../region/turn.ts";
import { MAX_TIMESTAMP } from "../../base/timestamp.ts";
import { admit, deadlineOf } from "../admission/checks.ts";
import { answerError } from "../admission/errors.ts";
import { submitWrite } from "../scheduler/intake.ts";
import { safePointFor } from "../../region/safe-point.ts";
import type { ImportTurn } from "./turn.ts";

const MAX_MUTATIONS = 4096;

export function onImportCall(turn: ImportTurn, ticket: Ticket, request: ImportRequest): void {
  const call = { method: "KvImport", request } as const;
  const replica = admit(turn, ticket, call, request.context, true);
  if (replica === undefined) return;
  const safePoint = safePointFor(turn, call);
  if (safePoint === undefined) {
    const text = "the store has not received the GC safe point from PD yet";
    return answerError(turn, ticket, call, readIndexNotReady(replica.region.id, text));
  }
  const detail = allows(turn.level, "ingestion")
    ? problemOf(request, safePoint)
    : "ingestion needs feature level 2: upgrade all nodes";
  if (detail === undefined) {
    submitWrite(turn, { type: "transactional", ticket, call }, deadlineOf(turn, request.context));
  } else reply(turn, ticket, refuseCall(call.method, { type: "invalid_request", detail }));
}

function problemOf(request: ImportRequest, safePoint: bigint): string | undefined {
  const { commitVersion, mutations } = request;
  if (commitVersion === MAX_TIMESTAMP) return `commit_version ${commitVersion} is invalid`;
  // A delayed batch must not bring back a key whose delete has been collected.
  if (commitVersion <= safePoint) {
    return `commit_version ${commitVersion} is not above the GC safe point ${safePoint}`;
  }
  if (mutations.length > MAX_MUTATIONS) return `a batch has at most ${MAX_MUTATIONS} mutations`;
  if (mutations.some(({ op }) => op !== Op.Put && op !== Op.Del)) {
    return "only puts and deletes can be ingested";
  }
  const isSorted = mutations.every(({ key }, i) => i === 0 || mutations[i - 1]!.key < key);
  return isSorted ? undefined : "keys must be in strictly ascending order";
}
