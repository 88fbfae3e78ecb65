/**
 * A detached replica has left its Raft group for good. It serves nothing, and keeps its data until
 * unsafe recovery gives it to a new region or destroys it
 * (docs/design/placement.md#disaster-recovery).
 */
import type { Term } from "../base/ids.ts";
import type { RaftInput } from "../raft/types.ts";
import type { Replica } from "./replica.ts";

/** The term in the hard state of a detached replica. */
export const DETACHED_TERM = 0xffff_ffff as Term;

export const isDetached = ({ raft }: Replica): boolean => raft.term === DETACHED_TERM;

/** Proposals and reads that were queued before must still reach Raft, which rejects them. */
export const ignoresInput = (replica: Replica, { type }: RaftInput): boolean =>
  isDetached(replica) && type !== "propose" && type !== "read" && type !== "compact";
