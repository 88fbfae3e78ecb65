/** Windows: states of a replica that usually last for one round trip, so few requests meet them. */
import * as idMap from "../../engine/base/id-map.ts";
import type { MemoryLock } from "../../engine/mvcc/evaluation.ts";
import type { Replica } from "../../engine/region/replica.ts";
import type { StoreState } from "../../engine/store/state.ts";
import { isSynced } from "../../engine/store/timestamps/max-ts.ts";

export const WINDOWS = [
  "leader transfer",
  "uncommitted term",
  "unsynced max_ts",
  "pending async commit",
  "pending split",
  "joint configuration",
  "prepared merge source",
  "sealed merge source",
  "merge target",
  "incoming snapshot",
  "flashback",
] as const;

export type Window = (typeof WINDOWS)[number];

const leads = ({ raft }: Replica): boolean => raft.role === "leader";

export const IS_OPEN: Readonly<Record<Window, (replica: Replica, state: StoreState) => boolean>> = {
  "leader transfer": ({ raft }) => raft.transfer !== undefined,
  "uncommitted term": (replica) => leads(replica) && replica.applied < replica.raft.termStart,
  "unsynced max_ts": (replica, state) => leads(replica) && !isSynced(state, replica),
  "pending async commit": (replica, state) => pendingLockOf(replica, state) !== undefined,
  "pending split": ({ pending }) =>
    pending.some(({ callers }) => callers[0]?.method === "SplitRegion"),
  "joint configuration": ({ raft }) =>
    (raft.history.at(-1)?.configuration.outgoing.length ?? 0) > 0,
  "prepared merge source": ({ merge }) => merge?.phase === "prepared",
  "sealed merge source": ({ merge }) => merge?.phase === "sealed",
  "merge target": ({ merge }) => merge?.phase === "reserved",
  "incoming snapshot": ({ incoming }) => incoming !== undefined,
  flashback: ({ region }) => region.isInFlashback,
};

/** A lock of an async or one-phase commit that is evaluated and not yet applied. */
export const pendingLockOf = (
  { region }: Replica,
  { scheduler }: StoreState,
): MemoryLock | undefined =>
  idMap
    .values(scheduler.running)
    .find((one) => one.region === region.id && one.memoryLocks.length > 0)?.memoryLocks[0];
