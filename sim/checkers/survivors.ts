/** Notes the raw keys that a replica has when it is detached. Unsafe recovery must keep them. */
import { nextIndex } from "../../engine/base/ids.ts";
import { slice, termAt } from "../../engine/raft/log.ts";
import { decodeEntry } from "../../engine/region/command.ts";
import { epochOf } from "../../engine/region/descriptor.ts";
import { isDetached } from "../../engine/region/detached.ts";
import { isMergeSource } from "../../engine/region/merge-state.ts";
import type { Replica } from "../../engine/region/replica.ts";
import { skippingView } from "../../engine/storage/lsm/reading/skipping.ts";
import { stackOf } from "../../engine/storage/state.ts";
import type { KeyRange } from "../../engine/base/range.ts";
import type { StoreMachine, World } from "../kernel/world.ts";
import { groupOf, groupChecker } from "./group.ts";
import { type PerRun, perRun, on } from "../kernel/run-state.ts";
import { inRange, type Key } from "../../engine/base/bytes.ts";
import { REPLICA_DETACHED } from "../kernel/events.ts";
import { entries } from "./records.ts";

export const survivingKeysOf: PerRun<Set<Key>> = perRun(() => new Set());

/** The range of injected damage, where the intact copy of another survivor may be preferred. */
export const replacedRangesOf: PerRun<Map<StoreMachine, KeyRange>> = perRun(() => new Map());

export function watchSurvivors(world: World): void {
  on(world, REPLICA_DETACHED, noteDetached);
}

export function noteDetached(
  world: World,
  machine: StoreMachine,
  before: Replica | undefined,
  { region, raft, applied }: Replica,
): void {
  const groups = groupChecker(world);
  const survivingKeys = survivingKeysOf(world);
  const { members, committed } = groupOf(groups, region.id);
  const member = members.get(raft.config.id);
  if (member !== undefined) member.raft = undefined;
  if (before === undefined || isDetached(before)) return;
  const replaced = replacedRangesOf(world).get(machine);
  const note = (key: Key): void => {
    if (replaced === undefined || !inRange(key, replaced.start, replaced.end))
      survivingKeys.add(key);
  };
  const readable = skippingView(stackOf(machine.state!.storage), machine.disk.observer());
  for (const [key] of entries(readable, "default", region)) note(key);
  for (const { index, type, data } of slice(raft.log, nextIndex(applied), raft.log.last)) {
    if (committed.terms[index - committed.first] !== termAt(raft.log, index)) return;
    if (type !== "normal" || data.length === 0) continue;
    const entry = decodeEntry(data, world.wire);
    // A split or a merge may void the entries after it.
    if (entry.type !== "raw" || entry.version !== epochOf(region).version || isMergeSource(before))
      return;
    for (const command of entry.commands) if (command.type === "put") note(command.key);
  }
}
