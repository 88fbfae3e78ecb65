/**
 * A server's step as the checkers see it, before its effects are performed. A step handles many
 * inputs, so a rule must hold wherever between `before` and `after` a value was published.
 */
import * as idMap from "../../engine/base/id-map.ts";
import * as tree from "../../engine/base/tree.ts";
import { idKey } from "../../engine/base/big-endian.ts";
import type { PeerId } from "../../engine/base/ids.ts";
import type { RaftState } from "../../engine/raft/state.ts";
import type { Configuration, RaftMessage } from "../../engine/raft/types.ts";
import type { Replica } from "../../engine/region/replica.ts";
import type { StoreState } from "../../engine/store/state.ts";
import type { PlacementTransition, StoreTransition } from "../kernel/events.ts";
import type { World } from "../kernel/world.ts";
import { type CheckName, passed, skipped, violated } from "./verdict.ts";
import type { GroupRecord, ProcessRecord } from "./published-state.ts";

interface Observed {
  readonly world: World;
  readonly record: ProcessRecord;
  /** The machine's monotonic clock. */
  readonly nowMs: number;
}

export type StoreStep = Observed & Omit<StoreTransition, "readWork" | "changes">;
export type PlacementStep = Observed & PlacementTransition;
export type Step = StoreStep | PlacementStep;

/** The part of a step that concerns one peer, which existed before and after it. */
export interface PeerStep {
  readonly step: Step;
  readonly region: number;
  readonly group: GroupRecord;
  readonly before: RaftState;
  readonly after: RaftState;
}

/** What is wrong, as the predicate of a sentence about the server; undefined if nothing is. */
export type Problem = string | undefined;

export function verify(
  { world, machine }: Pick<Step, "world" | "machine">,
  check: CheckName,
  problem: Problem,
  region?: number,
): void {
  if (problem === undefined) return passed(world, check);
  const where = region === undefined || region === 0 ? "" : ` in region ${region}`;
  const about = { nodes: [machine.name], ...(region === undefined ? {} : { group: region }) };
  violated(world, check, `${machine.name}${where} ${problem}`, about);
}

/**
 * Why a check of a step cannot judge. It sees only the states before and after the step, and the
 * effect may stem from one in between. That excuses one step, whose results the checks of histories
 * and of the version archive still judge.
 */
export const SEVERAL_INPUTS = "the step has several inputs";
export const CHANGED = "the replica has changed meanwhile";

/** Counts an exit of a check without a verdict. */
export const unjudged = (
  { world }: Pick<Step, "world">,
  check: CheckName,
  reason: string,
): Problem => skipped(world, check, reason);

export const replicaIn = ({ replicas }: StoreState, region: number): Replica | undefined =>
  idMap.get(replicas.byId, region);

/** No read above this is protected from later commits. */
export const protectedTs = ({ timestamps: { concurrency, reads } }: StoreState): bigint =>
  reads !== undefined && reads.maxTs > concurrency.maxTs ? reads.maxTs : concurrency.maxTs;

/** The applied index that the manifest holds. */
export const flushedIndex = ({ storage }: Step["after"], region: number): number =>
  tree.get(storage.tree.applyStates, idKey(region))?.applied ?? 0;

/** The Raft messages that the peer got in this step. */
export function receivedBy({ step, region }: PeerStep): readonly RaftMessage[] {
  const messages: RaftMessage[] = [];
  for (const input of step.inputs) {
    if (input.type !== "received" || input.message.type !== "raft") continue;
    const envelope = input.message;
    if (!("region" in envelope) || envelope.region === region) messages.push(envelope.message);
  }
  return messages;
}

/** Deliberately shares no code with the engine's quorum arithmetic. */
export const isQuorum = (
  { voters, outgoing }: Configuration,
  counts: (peer: PeerId) => boolean,
): boolean => isMajority(voters, counts) && (outgoing.length === 0 || isMajority(outgoing, counts));

const isMajority = (peers: readonly PeerId[], counts: (peer: PeerId) => boolean): boolean =>
  2 * peers.filter(counts).length > peers.length;
