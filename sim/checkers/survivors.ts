/** Notes the raw keys that a replica has when it is detached. Unsafe recovery must keep them. */
import { nextIndex } from "../../engine/base/ids.ts";
import { slice, termAt } from "../../engine/raft/log.ts";
import { decodeEntry } from "../../engine/region/command.ts";
import { epochOf } from "../../engine/region/descriptor.ts";
import { isDetached } from "../../engine/region/detached.ts";
import { isMergeSource } from "../../engine/region/merge/state.ts";
import type { Replica } from "../../engine/region/replica.ts";
import { view } from "../../engine/store/query.ts";
import type { StoreMachine, World } from "../kernel/world.ts";
import { groupOf, groupChecker } from "./group.ts";
import { type PerRun, perRun, on } from "../kernel/run-state.ts";
import type { Key } from "../../engine/base/bytes.ts";
import { REPLICA_DETACHED } from "../kernel/events.ts";
import { entries } from "./records.ts";

export const survivingKeysOf: PerRun<Set<Key>> = perRun(() => new Set());

export function watchSurvivors(world: World): void {
  on(world, REPLICA_DETACHED, noteDetached);
}

export function noteDetached(
  world: World,
  machine: StoreMachine,
  before: Replica | undefined,
  { region, raft, applied, damaged }: Replica,
): void {
  const groups = groupChecker(world);
  const survivingKeys = survivingKeysOf(world);
  const { members, committed } = groupOf(groups, region.id);
  const member = members.get(raft.config.id);
  if (member !== undefined) member.raft = undefined;
  if (before === undefined || isDetached(before) || damaged !== undefined) return;
  for (const [key] of entries(view(machine.state!, machine.watched), "default", region))
    survivingKeys.add(key);
  for (const { index, type, data } of slice(raft.log, nextIndex(applied), raft.log.last)) {
    if (committed.terms[index - committed.first] !== termAt(raft.log, index)) return;
    if (type !== "normal" || data.length === 0) continue;
    const entry = decodeEntry(data, world.wire);
    // A split or a merge may void the entries after it.
    if (entry.type !== "raw" || entry.version !== epochOf(region).version || isMergeSource(before))
      return;
    for (const command of entry.commands)
      if (command.type === "put") survivingKeys.add(command.key);
  }
}
