/**
 * When the program's requests last succeeded or failed, which tells a slow program from a hung one.
 */
import type { KvPair } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { isReadOrLock } from "../../../sim/frontends/proptest/calls/catalog.ts";
import { isSuccess, type Outcome } from "../../relay/exchange.ts";
import { isWrite, type Target } from "./targets.ts";

/** For how long each has not happened. Infinite if it never has. */
export interface Silence {
  readonly writeMs: number;
  readonly readMs: number;
  readonly failureMs: number;
}

/** The reads that `isReadOrLock` leaves out. */
const OTHER_READS: readonly TikvCall["method"][] = ["RawBatchScan", "RawChecksum"];

export class Activity {
  #writeMs = -Infinity;
  #readMs = -Infinity;
  #failureMs = -Infinity;

  note(target: Target, outcome: Outcome, nowMs: number): void {
    if (!isSuccess(outcome) || hasMetLock(outcome)) this.#failureMs = nowMs;
    else if (isWrite(target)) this.#writeMs = nowMs;
    else if (isReadOrLock(target.request) || OTHER_READS.includes(target.exchange.call.method))
      this.#readMs = nowMs;
  }

  silenceAt(nowMs: number): Silence {
    return {
      writeMs: nowMs - this.#writeMs,
      readMs: nowMs - this.#readMs,
      failureMs: nowMs - this.#failureMs,
    };
  }
}

function hasMetLock(outcome: Outcome): boolean {
  const { pairs = [] } = (outcome.ok ? outcome.response : {}) as { pairs?: readonly KvPair[] };
  return pairs.some(({ error }) => error !== undefined);
}
