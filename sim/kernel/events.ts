/**
 * The events that the kernel emits. Checkers, faults, workloads and recorders subscribe with `on`.
 * The events of one step are emitted in the order of this file.
 */
import type { StoreState } from "../../engine/store/state.ts";
import type {
  Call,
  Outcome,
  StoreMachine,
  PlacementMachine,
  WorldEvent,
  Machine,
} from "./world.ts";
import type { StoreEffect, StoreInput, StoreMessage } from "../../engine/store/types.ts";
import type {
  PlacementEffect,
  PlacementInput,
  PlacementMessage,
} from "../../engine/placement/types.ts";
import type { PlacementState } from "../../engine/placement/index.ts";
import type { Replica } from "../../engine/region/replica.ts";
import { eventType, type EventType } from "./run-state.ts";
import type { PeerId } from "../../engine/base/ids.ts";
import type { RaftMessage } from "../../engine/raft/types.ts";
import type { LogEffect } from "../../engine/base/log.ts";
import type { TikvCall } from "../../engine/protocol/services.ts";
import type { Packet } from "../network/state.ts";

export type ServerEffect = StoreEffect | PlacementEffect;

interface Transition<Server, State, Input, Effect> {
  readonly machine: Server;
  readonly before: State;
  readonly after: State;
  readonly inputs: readonly Input[];
  readonly effects: readonly Effect[];
}

export interface StoreTransition extends Transition<
  StoreMachine,
  StoreState,
  StoreInput,
  StoreEffect
> {
  /** The work, in the units of `ReadBudget`. */
  readonly readWork: number;
  readonly changes: readonly ReplicaChange[];
}

export type PlacementTransition = Transition<
  PlacementMachine,
  PlacementState,
  PlacementInput,
  PlacementEffect
>;

/** A replica before and after a step that has changed it. */
export type ReplicaChange = readonly [before: Replica | undefined, after: Replica];

/** Emitted after each event of the queue. */
export const EVENT_HANDLED: EventType<[event: WorldEvent]> = eventType();

/** A message or a part of a call enters the network. A lost packet has no arrivals. */
export const PACKET_SENT: EventType<
  [
    packet: Packet,
    arrivalsUs: readonly number[],
    content: StoreMessage | PlacementMessage | WorldEvent,
  ]
> = eventType();

/** A node sends a request or a stream message to a server. */
export const REQUEST_SENT: EventType<[request: unknown]> = eventType();

/** Emitted before the caller gets the outcome. */
export const CALL_ENDED: EventType<[call: Call, outcome: Outcome]> = eventType();

/** A Raft message is among the effects of a step. Region 0 is PD. */
export const RAFT_MESSAGE_PRODUCED: EventType<
  [machine: Machine, region: number, from: PeerId, to: PeerId, message: RaftMessage]
> = eventType();

/** Emitted after a store has started or taken a step. */
export const STORE_CHANGED: EventType<[machine: StoreMachine, state: StoreState]> = eventType();

/** Emitted after a PD member has started or taken a step. */
export const PLACEMENT_CHANGED: EventType<[machine: PlacementMachine, state: PlacementState]> =
  eventType();

/** Once, before the events of the single replicas. */
export const REPLICAS_CHANGED: EventType<[machine: StoreMachine, state: StoreState]> = eventType();

/** `before` is undefined for a new replica, and after a start. */
export const REPLICA_CHANGED: EventType<
  [machine: StoreMachine, before: Replica | undefined, replica: Replica]
> = eventType();

/** Replaces `REPLICA_CHANGED` for a replica that unsafe recovery has detached. */
export const REPLICA_DETACHED: EventType<
  [machine: StoreMachine, before: Replica | undefined, replica: Replica]
> = eventType();

/** Emitted with the last state of the replica. */
export const REPLICA_REMOVED: EventType<[machine: StoreMachine, replica: Replica]> = eventType();

/** A server has started. Its effects have not been performed yet. */
export const SERVER_OPENED: EventType<[machine: Machine, effects: readonly ServerEffect[]]> =
  eventType();

/** The effects of the step have not been performed yet. */
export const STORE_STEPPED: EventType<[step: StoreTransition]> = eventType();

/** The effects of the step have not been performed yet. */
export const PLACEMENT_STEPPED: EventType<[step: PlacementTransition]> = eventType();

/** Emitted before a server performs each effect. */
export const EFFECT_STARTING: EventType<[machine: Machine, effect: ServerEffect]> = eventType();

/** A server sends a message to another one. */
export const MESSAGE_SENT: EventType<[machine: Machine, encode: () => Uint8Array]> = eventType();

/** A server logs a warning or an error. */
export const WARNING_LOGGED: EventType<[machine: Machine, effect: LogEffect, text: string]> =
  eventType();

/** If a listener crashes the server, the remaining effects are dropped. */
export const EFFECT_PERFORMED: EventType<
  [machine: Machine, effect: ServerEffect, isLast: boolean]
> = eventType();

/** A coprocessor plugin makes a storage request. */
export const PLUGIN_CALLED_STORE: EventType<[call: TikvCall]> = eventType();

/** A server cannot open its data. */
export const OPEN_FAILED: EventType<[machine: Machine, text: string]> = eventType();

/** The engine has thrown in a start, a step or a job. */
export const ENGINE_THREW: EventType<[machine: Machine, error: Error]> = eventType();

/** A store's disk was erased. */
export const DISK_LOST: EventType<[machine: StoreMachine]> = eventType();
