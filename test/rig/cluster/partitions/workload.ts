/** What the two workloads of the partition test share. */
import { ClientError, type FailureReason } from "../../../../client/index.ts";

/** A seeded integer below `bound`. */
export type Draw = (bound: number) => number;

export const TIMEOUT = { timeoutMs: 2000 };
export const FINAL_TIMEOUT = { timeoutMs: 60_000 };

const EXPECTED: readonly FailureReason[] = ["timeout", "undetermined", "conflict", "deadlock"];

/** All clients are in one process, so this orders their operations. */
export const nowUs = (): number => performance.now() * 1000;

export const textOf = (bytes: Uint8Array | undefined): string => new TextDecoder().decode(bytes);

/** Throws `error` unless faults or contention explain it. */
export function outcomeOf(error: unknown): "fail" | "unknown" {
  if (!(error instanceof ClientError) || !EXPECTED.includes(error.reason)) throw error;
  return error.reason === "undetermined" ? "unknown" : "fail";
}
