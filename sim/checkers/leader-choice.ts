/**
 * Leaders go where the operator wants them: PD's to the member of the highest priority, and those
 * of a store that stops to the peers that PD ranks best.
 */
import { idKey } from "../../engine/base/big-endian.ts";
import type { PeerId } from "../../engine/base/ids.ts";
import * as tree from "../../engine/base/tree.ts";
import { memberOf } from "../../engine/placement/catalog/peers.ts";
import type { LeaderRanks } from "../../engine/protocol/gen/pdpb.ts";
import { readClock } from "../clock/clock.ts";
import {
  PLACEMENT_STEPPED,
  type PlacementTransition,
  STORE_STEPPED,
  type StoreTransition,
} from "../kernel/events.ts";
import { on, perRun } from "../kernel/run-state.ts";
import type { Machine, World } from "../kernel/world.ts";
import { passed, violated } from "./verdict.ts";

interface Wait {
  readonly term: number;
  /** The time for which the peer has been fit to lead, and when it last had every commit. */
  readonly fitMs: number;
  readonly currentMs: number;
  readonly atMs: number;
}

const CHECK = "leader transfers";
/** The manual's few seconds, and its time for which a former leader is passed over. */
const PATIENCE_MS = 5000;
const FORMER_LEADER_US = 11_000_000;
/** A longer gap between two steps is a pause, and a longer lag is a slow disk or link. */
const MAX_GAP_MS = 300;

const memory = perRun(() => ({
  /** By member: when it last led, or until when it may be passed over after a transfer to it. */
  ledUs: new Map<number, number>(),
  waits: new Map<string, Wait>(),
  ranks: new Map<Machine, LeaderRanks | undefined>(),
}));

export function watchLeaderChoice(world: World): void {
  on(world, PLACEMENT_STEPPED, checkPriorities);
  on(world, STORE_STEPPED, checkSuccessors);
}

function checkPriorities(world: World, step: PlacementTransition): void {
  const { machine, before, after, inputs } = step;
  const { raft, catalog, config } = after;
  if (raft.role !== "leader") return;
  const { ledUs, waits } = memory(world);
  ledUs.set(config.id, Math.max(world.timeUs, ledUs.get(config.id) ?? 0));
  const priorities = catalog.policy.leaderPriorities;
  if (priorities === undefined || after.leadership?.ready !== true) return waits.clear();
  const nowMs = readClock(machine.clock, world.timeUs).monotonicMs;
  const isHigher = (peer: PeerId): boolean =>
    (priorities.get(memberOf(peer)) ?? 0) > (priorities.get(config.id) ?? 0);
  const report = (text: string): void =>
    violated(world, CHECK, `${machine.name} ${text}`, { nodes: [machine.name] });
  if (raft.transfer !== undefined) {
    const { to } = raft.transfer;
    // After a failed transfer, the leader may wait for a minute.
    ledUs.set(memberOf(to), world.timeUs + 60_000_000);
    const isOwn =
      before.raft.transfer === undefined &&
      before.catalog.policy === catalog.policy &&
      inputs.every(({ type }) => type !== "admin") &&
      !raft.dataLost &&
      nowMs - before.raft.heldUpMs < config.raft.electionMs;
    if (isOwn && !isHigher(to)) return report("hands over to a member of no higher priority");
    if (isOwn) passed(world, CHECK);
    return waits.clear();
  }
  for (const { peer, matched, heardMs } of raft.peers) {
    const name = `${config.id}/${peer}`;
    const old = waits.get(name);
    const currentMs = matched >= raft.commit ? nowMs : (old?.currentMs ?? -Infinity);
    const isFit =
      old?.term === raft.term &&
      isHigher(peer) &&
      raft.history.at(-1)!.configuration.voters.includes(peer) &&
      nowMs - Math.min(heardMs, currentMs, old.atMs) < MAX_GAP_MS &&
      !mayHaveLed(world, peer, nowMs - after.leadership.sinceMs);
    const fitMs = isFit ? old.fitMs + nowMs - old.atMs : 0;
    waits.set(name, { term: raft.term, fitMs, currentMs, atMs: nowMs });
    if (fitMs > PATIENCE_MS) report(`keeps leading although peer ${peer} has a higher priority`);
  }
}

/** A leader may have learned of its predecessors only when it was elected. */
function mayHaveLed(world: World, peer: PeerId, leadingMs: number): boolean {
  const ledUs = memory(world).ledUs.get(memberOf(peer));
  return ledUs !== undefined && Math.min(world.timeUs - ledUs, leadingMs * 1000) < FORMER_LEADER_US;
}

/** The first choice for a region ranks no worse than any voter that has answered everything. */
function checkSuccessors(world: World, step: StoreTransition): void {
  const { machine, after, inputs, changes } = step;
  if (after.drain?.ranks === undefined) return;
  const known = memory(world).ranks;
  // The store ignores an answer that comes after its call has timed out.
  if (after.drain.ranks !== step.before.drain?.ranks) {
    const [input, another] = inputs.filter((one) => one.type === "placement_answer");
    const reply = input?.answer.ok === true && !another ? input.answer.reply : undefined;
    known.set(machine, reply?.method === "StoreHeartbeat" ? reply.response.leaderRanks : undefined);
  }
  const told = known.get(machine);
  // Other inputs may change the followers' progress before the choice.
  if (told === undefined || inputs.some(({ type }) => type !== "tick")) return;
  for (const [before, { raft, region }] of changes) {
    const to = raft.transfer?.to;
    if (to === undefined || before?.raft.role !== "leader" || before.region !== region) continue;
    const key = idKey(region.id);
    const isFirst =
      tree.get(step.before.drain!.attempts, key) === undefined &&
      tree.get(after.drain.attempts, key) === 1;
    if (!isFirst || before.raft.transfer?.to === to) continue;
    const row = told.ranges.findLast(({ startKey }) => startKey <= region.startKey)!.ranks;
    const rankOf = (peer: number): number =>
      row[told.stores.indexOf(region.peers.find(({ id }) => id === peer)?.storeId ?? 0)] ??
      Infinity;
    const nowMs = readClock(machine.clock, world.timeUs).monotonicMs;
    const better = before.raft.peers.find(
      ({ peer, matched, state, heardMs, dataLostMs }) =>
        rankOf(peer) < rankOf(to) &&
        raft.history.at(-1)!.configuration.voters.includes(peer) &&
        state === "replicate" &&
        matched === raft.log.last &&
        nowMs - heardMs < raft.config.electionMs / 2 &&
        nowMs - dataLostMs > raft.config.electionMs,
    );
    if (better === undefined) passed(world, CHECK);
    else {
      const text = `hands region ${region.id} to peer ${to}, although PD prefers ${better.peer}`;
      violated(world, CHECK, `${machine.name} ${text}`, { nodes: [machine.name] });
    }
  }
}
