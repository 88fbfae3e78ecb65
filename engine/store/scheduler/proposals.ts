/** Proposes the transactional writes that a step has evaluated. */
import { encodeEntry } from "../../region/command.ts";
import { epochOf } from "../../region/descriptor.ts";
import { propose } from "../../region/drive.ts";
import { epochNotMatch, regionNotFound } from "../../region/errors.ts";
import type { PendingPart } from "../../region/replica.ts";
import { reply } from "../../region/turn.ts";
import type { StoreTurn } from "../turn.ts";
import { setRunning } from "./parts.ts";
import { runningOf } from "./state.ts";

export function submitBatches(turn: StoreTurn): void {
  const { batches } = turn.staged;
  turn.staged.batches = undefined;
  for (const [id, { version, entries }] of batches ?? []) {
    const replica = turn.replicas.get(id);
    const parts = entries.flatMap((entry) => entry.parts);
    if (replica === undefined || version !== epochOf(replica.region).version) {
      const error = replica === undefined ? regionNotFound(id) : epochNotMatch([replica.region]);
      for (const { ticket } of parts) turn.applyResults.push({ ticket, error });
      continue;
    }
    const proposals = entries.map((entry) => ({
      data: encodeEntry({ type: "write", version, operations: entry.operations }, turn.wire),
      parts: entry.parts,
    }));
    propose(turn, replica, proposals);
    if (turn.before.config.pessimistic.pipelined) answerLocks(turn, parts);
  }
}

/**
 * Pipelined pessimistic locks are answered when they are proposed, since prewrite detects a lost
 * one. Their latches are held until the entry is applied.
 */
function answerLocks(turn: StoreTurn, parts: readonly PendingPart[]): void {
  for (const { ticket, method } of parts) {
    if (method !== "KvPessimisticLock") continue;
    if (turn.applyResults.some((result) => result.ticket === ticket)) continue;
    const running = runningOf(turn.transactions, ticket);
    if (running?.response === undefined) continue;
    reply(turn, ticket, running.response);
    setRunning(turn, { ...running, answered: true });
  }
}
