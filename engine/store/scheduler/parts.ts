/** Updates the scheduler's state. */
import { idKey } from "../../base/big-endian.ts";
import * as tree from "../../base/tree.ts";
import type { StoreTurn } from "../turn.ts";
import type { Running, Transactions } from "./state.ts";

/** Replaces some fields and keeps the hidden class (`docs/design/001-base-and-tree.md`). */
export function setParts(turn: StoreTurn, parts: Partial<Transactions>): void {
  const { transactions } = turn;
  turn.transactions = {
    concurrency: parts.concurrency ?? transactions.concurrency,
    latches: parts.latches ?? transactions.latches,
    running: parts.running ?? transactions.running,
    waitQueues: parts.waitQueues ?? transactions.waitQueues,
    detector: parts.detector ?? transactions.detector,
    reporting: parts.reporting ?? transactions.reporting,
    resolver: parts.resolver ?? transactions.resolver,
    held: parts.held ?? transactions.held,
    synced: parts.synced ?? transactions.synced,
    oracle: parts.oracle ?? transactions.oracle,
    destroying: parts.destroying ?? transactions.destroying,
  };
}

export function setRunning(turn: StoreTurn, running: Running): void {
  const { running: all } = turn.transactions;
  setParts(turn, { running: tree.set(all, idKey(running.ticket), running) });
}
