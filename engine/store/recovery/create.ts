/**
 * Creates regions with one voter over the flushed data of detached replicas. No data moves. The
 * old replica's tombstone names its own region as the merge target, so a restart keeps the data.
 */
import { assert } from "../../base/assert.ts";
import { gapsIn, keyRangeOf } from "../../base/range-set.ts";
import type { Region } from "../../protocol/gen/metapb.ts";
import { NOBODY } from "../../raft/roles.ts";
import { withLostData } from "../../region/collected.ts";
import { epochOf, idOf, peerIdOf, configurationOf } from "../../region/descriptor.ts";
import { start } from "../../raft/start.ts";
import { clearRange, destroy } from "../../region/destroy.ts";
import { isDetached } from "../../region/detached.ts";
import { raftConfig } from "../../region/raft-config.ts";
import { stageRecord } from "../../region/records.ts";
import { newReplica, regionId } from "../../region/replica.ts";
import { encodeHead } from "../../region/snapshot/head.ts";
import { INITIAL_INDEX, INITIAL_TERM } from "../../region/split.ts";
import type { RecoveryTurn } from "./turn.ts";

/** All in one log batch, because one replica may supply several regions. */
export function createRegions(turn: RecoveryTurn, regions: readonly Region[]): void {
  const retired: Region[] = [];
  for (const region of regions) {
    const old = turn.replicas.overlapping(region.startKey, region.endKey);
    // The plan is repeated after a restart.
    if (!old.every(isDetached) || turn.replicas.tombstone(idOf(region)) !== undefined) continue;
    for (const replica of old) {
      assert(replica.damaged === undefined, "a new region gets no data that is known as damaged");
      destroy(turn, replica, epochOf(replica.region), regionId(replica));
      retired.push(replica.region);
    }
    createRegion(turn, withLostData(region));
  }
  for (const region of retired) clearUnowned(turn, region);
}

/** Deletes the data in the range of `old` that no replica owns. */
export function clearUnowned(turn: RecoveryTurn, old: Region): void {
  const owned = turn.replicas
    .overlapping(old.startKey, old.endKey)
    .map(({ region }) => keyRangeOf(region));
  for (const gap of gapsIn(keyRangeOf(old), owned)) clearRange(turn, gap.start, gap.end);
}

function createRegion(turn: RecoveryTurn, region: Region): void {
  const [peer] = region.peers;
  assert(peer?.storeId === turn.store, "a recovered region has its voter on this store");
  const id = idOf(region);
  const configuration = configurationOf(region);
  const metadata = { index: INITIAL_INDEX, term: INITIAL_TERM, configuration };
  stageRecord(turn, {
    type: "restore",
    region: id,
    hardState: { term: INITIAL_TERM, vote: NOBODY, commit: INITIAL_INDEX },
    metadata,
    chunks: [encodeHead({ region, metadata, tables: [], safePoint: undefined }, turn.wire)],
    tables: [],
  });
  const raft = start(raftConfig(turn, id, peerIdOf(peer)), metadata, turn.now.monotonicMs);
  turn.replicas.put(
    newReplica({
      region,
      peer,
      raft,
      applied: INITIAL_INDEX,
      appliedTerm: INITIAL_TERM,
      configuration,
    }),
  );
  turn.events.push({ type: "created", region: id, campaign: true });
  turn.wantsFreeze = true;
  turn.effects.push({
    type: "log",
    level: "warn",
    message: "unsafe recovery created a region",
    fields: { region: id },
  });
}
