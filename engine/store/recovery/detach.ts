/** Takes a replica out of its Raft group, and applies the rest of its log, committed or not. */
import { assert } from "../../base/assert.ts";
import { previousIndex, nextIndex } from "../../base/ids.ts";
import { slice } from "../../raft/log.ts";
import { NOBODY } from "../../raft/roles.ts";
import { restore } from "../../raft/start.ts";
import type { HardState } from "../../raft/types.ts";
import { applyEntries } from "../../region/apply.ts";
import { tupleEntryIn } from "../../region/command.ts";
import { abandon, ensureSplitFlushed } from "../../region/destroy.ts";
import { DETACHED_TERM, isDetached } from "../../region/detached.ts";
import { regionNotFound } from "../../region/errors.ts";
import { isStranger } from "../../region/members.ts";
import { localSource } from "../../region/merge-apply.ts";
import { isReservedFor } from "../../region/merge-state.ts";
import { stageRecord } from "../../region/records.ts";
import { Registry, noReplicas } from "../../region/registry.ts";
import {
  type Replica,
  regionId,
  withApplied,
  withRaft,
  withReplica,
} from "../../region/replica.ts";
import { cancelGeneration } from "../../region/snapshot/generation.ts";
import { withoutIncoming } from "../../region/snapshot/receive.ts";
import { wake } from "../../region/wake.ts";
import type { RecoveryTurn } from "./turn.ts";
import { applyStateOf } from "../../region/restore-snapshot.ts";
import type { TreePort, Turn } from "../../region/turn.ts";

/** Does nothing before the replica's last split is flushed: a restart replays no detached log. */
export function detach(turn: RecoveryTurn, found: Replica): void {
  if (isDetached(found) || !ensureSplitFlushed(turn, found)) return;
  const source = absorbedSource(turn, found);
  if (source !== undefined && !isDetached(source)) return detach(turn, source);
  const replica = withoutIncoming(turn, cancelGeneration(turn, wake(turn, found)).replica);
  const region = regionId(replica);
  abandon(turn, replica, "unsafe recovery has stopped the replica", regionNotFound(region));
  stageRecord(turn, { type: "append", region, hardState: detachedHardState(replica), entries: [] });
  turn.replicas.put(withStoppedRaft(turn, withReplica(replica, { pending: [], reads: [] })));
  turn.events.push({ type: "role_changed", region });
  turn.effects.push({
    type: "log",
    level: "warn",
    message: "unsafe recovery detached a replica",
    fields: { region, applied: replica.applied, last_index: replica.raft.log.last },
  });
}

/**
 * Only the data changes. Splits, merges and membership changes happen in a scratch registry, so
 * that they void the same entries as on other replicas, but create and destroy nothing. An entry
 * that cannot be applied is left out and quarantines the replica, so that PD prefers another one.
 */
export function applyRemainingLog(turn: RecoveryTurn, replica: Replica): void {
  const { log } = replica.raft;
  const replicas = new Registry(noReplicas());
  const scratch: Turn = {
    ...turn,
    replicas,
    records: [],
    effects: [],
    events: [],
  };
  const source = absorbedSource(turn, replica);
  if (source !== undefined)
    replicas.put(withReplica(source, { flushed: source.applied, damaged: undefined }));
  let current = replica;
  let { damaged } = replica;
  for (const entry of slice(log, nextIndex(replica.applied), log.last)) {
    const next = applyEntries(
      { ...scratch, tree: treeFor(turn, replica), data: turn.data },
      current,
      [entry],
    );
    assert(next !== undefined, "a detached replica is not destroyed by its log");
    if (next.damaged !== undefined) {
      damaged ??= next.damaged;
      const message = "unsafe recovery left out an entry that it cannot apply";
      const fields = { region: regionId(replica), index: entry.index, detail: next.damaged.detail };
      turn.effects.push({ type: "log", level: "warn", message, fields });
      current = withApplied(current, entry.index, entry.term, []);
      continue;
    }
    if (next === current || isStranger(next)) break;
    current = next;
  }
  const applied = withApplied(replica, log.last, log.lastTerm, []);
  turn.replicas.put(withStoppedRaft(turn, withReplica(applied, { damaged })));
}

/** An ingestion records the apply state of the real replica, and not that of the scratch one. */
const treeFor = (turn: RecoveryTurn, replica: Replica): TreePort => ({
  expect: (tables, region) => turn.tree.expect(tables, region),
  isDividing: (tables) => turn.tree.isDividing(tables),
  hasLatentDamage: (region) => turn.tree.hasLatentDamage(region),
  noteLatentDamage: (damage) => turn.tree.noteLatentDamage(damage),
  reserve: () => turn.tree.reserve(),
  files: (region, operations) => turn.tree.files(region, operations),
  discard: (numbers) => turn.tree.discard(numbers),
  staged: (ingestion) => turn.tree.staged(ingestion),
  quarantine: (region) => turn.tree.quarantine(region),
  release: (ticket) => turn.tree.release(ticket),
  ingest(tables, { applied, appliedTerm }, staged) {
    const real = withApplied(replica, applied, appliedTerm, []);
    turn.replicas.put(withApplied(replica, previousIndex(applied), appliedTerm, []));
    turn.tree.ingest(tables, applyStateOf(turn, real), staged);
    turn.replicas.put(real);
  },
});

/**
 * The local source of a merge whose commit is in the log of `target`, and not in its descriptor.
 */
export function absorbedSource(turn: RecoveryTurn, target: Replica): Replica | undefined {
  const source = localSource(turn, target);
  if (source === undefined) return undefined;
  const { log } = target.raft;
  const hasCommit = slice(log, nextIndex(log.base), log.last).some(({ type, data }) => {
    const entry = type === "normal" ? tupleEntryIn(data, turn.wire) : undefined;
    return entry?.type === "merge" && entry.step === "commit" && isReservedFor(target, entry.other);
  });
  return hasCommit ? source : undefined;
}

const detachedHardState = ({ raft }: Replica): HardState => ({
  term: DETACHED_TERM,
  vote: NOBODY,
  commit: raft.log.base,
});

function withStoppedRaft(turn: RecoveryTurn, replica: Replica): Replica {
  const {
    applied,
    configuration,
    raft: { config, log },
  } = replica;
  const durable = {
    hardState: detachedHardState(replica),
    truncated: { index: log.base, term: log.baseTerm },
    entries: slice(log, nextIndex(log.base), log.last),
    applied,
    configuration,
  };
  return withRaft(replica, restore(config, durable, turn.now.monotonicMs));
}
