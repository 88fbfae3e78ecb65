/** One step in progress: the state while it is being made, and what is to be done with it. */
import type { Queue } from "../base/queue.ts";
import type { Now } from "../base/time.ts";
import type { RaftInput } from "../raft/types.ts";
import type { CallContext } from "./answer.ts";
import { assert } from "../base/assert.ts";
import type { Catalog } from "./catalog/catalog.ts";
import type { Command } from "./catalog/command.ts";
import {
  withHeld,
  withScheduling,
  type Held,
  type Leadership,
  type Purpose,
} from "./leadership.ts";
import type { PlacementState } from "./state.ts";
import type { PlacementEffect } from "./types.ts";
import type { SnapshotEvent } from "./snapshot-state.ts";
import { draftScheduling, finishScheduling } from "./schedule/state.ts";

/** The state while a step is writing it. Nothing that it refers to is written. */
export type Draft = { -readonly [K in keyof PlacementState]: PlacementState[K] };

/** A command to propose, and why. */
export interface Proposal {
  readonly command: Command;
  readonly purpose: Purpose;
}

export interface Turn {
  readonly draft: Draft;
  readonly now: Now;
  readonly effects: PlacementEffect[];
  /** What Raft is to be told next, in order. */
  readonly raftInputs: RaftInput[];
  readonly snapshotEvents: SnapshotEvent[];
  /** Collected during the step, so that one proposal carries them all. */
  proposals: Proposal[];
  /** What the proposals are for that Raft is looking at right now. */
  proposing: readonly Pick<Proposal, "purpose">[];
  /** Whether Raft has dropped a proposal in this step: there is no use in making more. */
  dropped: boolean;
  /** The snapshot that Raft is looking at right now. */
  offered: { readonly catalog: Catalog; readonly bytes: Uint8Array } | undefined;
}

export const turnOf = (state: PlacementState, now: Now): Turn => ({
  draft: draftOf(state),
  now,
  effects: [],
  raftInputs: [],
  snapshotEvents: [],
  proposals: [],
  proposing: [],
  dropped: false,
  offered: undefined,
});

export function draftOf(state: PlacementState): Draft {
  return {
    config: state.config,
    wire: state.wire,
    opened: state.opened,
    stopped: state.stopped,
    raft: state.raft,
    storage: state.storage,
    directory: state.directory,
    founder: state.founder,
    joining: state.joining,
    ticket: state.ticket,
    writes: state.writes,
    catalog: state.catalog,
    applied: state.applied,
    checkpointing: state.checkpointing,
    checkpoint: state.checkpoint,
    kept: state.kept,
    complainedAt: state.complainedAt,
    problems: state.problems,
    rejections: state.rejections,
    tickedAt: state.tickedAt,
    delays: state.delays,
    promises: state.promises,
    snapshots: state.snapshots,
    discovery: state.discovery,
    awaitedRemovals: state.awaitedRemovals,
    memberLevels: state.memberLevels,
    watching: state.watching,
    leadership: state.leadership,
  };
}

/** Runs `ask` in the context of the leadership, and keeps what it changes there. */
export function withContext<T>(turn: Turn, ask: (context: CallContext) => T): T {
  const { draft, now } = turn;
  const { config, catalog, leadership, problems } = draft;
  assert(leadership !== undefined, "only a leader has a context");
  const context: CallContext = {
    config,
    now,
    catalog,
    leadership,
    scheduling: draftScheduling(leadership.scheduling),
    problems,
    effects: turn.effects,
    memberLevels: draft.memberLevels,
  };
  const result = ask(context);
  const scheduling = finishScheduling(leadership.scheduling, context.scheduling);
  draft.leadership = withScheduling(context.leadership, scheduling);
  draft.problems = context.problems;
  return result;
}

/** Changes which calls wait. */
export function keepHeld(turn: Turn, held: Queue<Held>): void {
  const { leadership } = turn.draft;
  assert(leadership !== undefined, "only a leader lets calls wait");
  turn.draft.leadership = withHeld(leadership, held);
}

/** Changes some fields of the leadership that `turn` is in. For what is rare. */
export function amend(turn: Turn, changes: Partial<Leadership>): void {
  const { leadership } = turn.draft;
  assert(leadership !== undefined, "only a leader has a leadership");
  turn.draft.leadership = { ...leadership, ...changes };
}
