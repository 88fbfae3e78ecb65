/** What a fault module provides. */
import type { Span, Random } from "../base/random.ts";
import { eventType, type EventType } from "../kernel/run-state.ts";
import type { World } from "../kernel/world.ts";
import type { StoredFaultEvent } from "../base/decisions/schedule.ts";
import { seconds } from "../base/trace/trace.ts";

/** How an injected fault is undone. */
export interface InjectedFault {
  /** Undefined where it ends by itself. */
  readonly end: (() => void) | undefined;
}

/** `text` is the description of the fault event. */
export const FAULT_INJECTED: EventType<[type: string, text: string, lastsUs: number]> = eventType();

export interface FaultTiming {
  /** Chance of a seed to have this fault at all, in millionths. */
  readonly chance: number;
  readonly every: Span;
  readonly lasts: Span;
  /**
   * Every seed uses `every` as written. The first delay is log-uniform, so that short runs get the
   * fault too.
   */
  readonly steady?: boolean;
}

/** An event that a scenario file can ask for. */
export interface Holdable {
  /** The fault is in effect for its whole time, whatever else happens (`held-faults.ts`). */
  readonly held?: boolean;
}

/** A fault as a scenario lists it: a type and parameters. */
interface Spec {
  readonly type: string;
}

export type FieldKind =
  "text" | "optional text" | "number" | "flag" | "optional flag" | "list" | "any";

/** All fields of an event. A flag that an older schedule lacks is false. */
type Fields<Event> = {
  readonly [Name in keyof Event as Name extends "type" ? never : Name]-?: FieldKind;
};

interface Common<S extends Spec> {
  /** The types under which scenarios list the fault. */
  readonly types: readonly S["type"][];
  /**
   * Whether the fault seldom stops a cluster. A mild fault continues while others are suspended.
   */
  isMild?(spec: S): boolean;
  /** The fault is left out of runs in which work takes no time. */
  readonly needsTiming?: true;
  /**
   * Called once in every run, to subscribe to events. `end` is not called after the safety phase,
   * and only links, clocks, disk models and processes are healed then. Undo anything else at
   * `FAULTS_ENDED` or `AWAITING_CONVERGENCE`.
   */
  install?(world: World): void;
}

/** A fault that occurs at drawn intervals. Each occurrence is an event that schedules can store. */
export interface TimedFault<S extends Spec, Event extends StoredFaultEvent> extends Common<S> {
  /** The fault's types of events, and the fields of each. */
  readonly events: { readonly [E in Event as E["type"]]: Fields<E> };
  /** Draws a target and parameters. Undefined if there is no target. */
  draw(world: World, random: Random, spec: S, lastsUs: number): Event | undefined;
  /** Undefined if the target does not exist, as may happen in a shrunk schedule. */
  inject(world: World, event: Event, lastsUs: number): InjectedFault | undefined;
  describe(event: Event, lastsUs: number): string;
}

/** A fault that waits for a transition, and then injects events of other faults. */
export interface TriggeredFault<S extends Spec> extends Common<S> {
  start(world: World, spec: S & FaultTiming, injector: Injector): void;
}

export interface Injector {
  /** The prefix of the fault's decisions. */
  readonly name: string;
  readonly isSuspended: () => boolean;
  /** Returns false if the event had no target. */
  readonly inject: (decision: string, event: StoredFaultEvent, lastsUs: number) => boolean;
}

/** A fault of a deployment that lasts `"forever"` has this length, which no scenario exceeds. */
export const FOREVER_US = 86_400_000_000;

export const lasting = (lastsUs: number): string =>
  lastsUs === FOREVER_US ? "until the end" : `for ${seconds(lastsUs)}`;
