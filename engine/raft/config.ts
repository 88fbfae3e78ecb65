/** Builds one peer's settings from the shared ones. */
import type { PeerId } from "../base/ids.ts";
import type { RaftConfig } from "./types.ts";

/** The settings that all peers share. */
export type SharedConfig = Omit<RaftConfig, "id" | "seed">;

/**
 * Copies field by field, so that all configs have one V8 object shape. A spread may give each copy
 * its own shape, which slows every read of a setting for all peers.
 */
export const configOf = (shared: SharedConfig, id: PeerId, seed: number): RaftConfig => ({
  id,
  seed,
  heartbeatMs: shared.heartbeatMs,
  electionMs: shared.electionMs,
  leaseMs: shared.leaseMs,
  maxAppendBytes: shared.maxAppendBytes,
  maxApplyBytes: shared.maxApplyBytes,
  maxInflightMessages: shared.maxInflightMessages,
  maxInflightBytes: shared.maxInflightBytes,
  maxUncommittedBytes: shared.maxUncommittedBytes,
});
