/** The records that a step writes to the shared log. */
import { maxIndex } from "../base/ids.ts";
import type { HardState } from "../raft/types.ts";
import type { LogRecord } from "../storage/types.ts";
import { type Replica, regionId } from "./replica.ts";
import type { Turn } from "./turn.ts";

/** Appends to the step's log batch. A staged record cannot be changed or withdrawn. */
export function stageRecord({ records }: Turn, record: LogRecord): void {
  (records as LogRecord[]).push(record);
}

/** For `store/disk/io.ts`, which writes the batch. */
export const takeRecords = ({ records }: Turn): readonly LogRecord[] =>
  (records as LogRecord[]).splice(0);

/**
 * Makes what has been applied known as committed on disk. Needed before anything else is written
 * that rests on it: after a crash the log is applied again only as far as it is known committed.
 */
export function logCommit(turn: Turn, replica: Replica): void {
  stageRecord(turn, {
    type: "append",
    region: regionId(replica),
    hardState: appliedHardState(replica),
    entries: [],
  });
}

/** The group's hard state, with what has been applied as committed. */
function appliedHardState({ raft, applied }: Replica): HardState {
  const commit = maxIndex(raft.writtenHardState.commit, applied);
  return { term: raft.term, vote: raft.vote, commit };
}
