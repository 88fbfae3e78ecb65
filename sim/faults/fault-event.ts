/**
 * Finds the module of a fault or of a fault event. An event is one occurrence of a fault as plain
 * data: its target and parameters. It is drawn from the current world or read from a schedule.
 */
import * as registry from "./registry.ts";
import {
  type FaultTiming,
  type TimedFault,
  type TriggeredFault,
  type FieldKind,
  FAULT_INJECTED,
} from "./definition.ts";
import type { StoredFaultEvent } from "../base/decisions/schedule.ts";
import { assert } from "../../engine/base/assert.ts";
import type { World } from "../kernel/world.ts";
import { narrate } from "../base/trace/trace.ts";
import { emit } from "../kernel/run-state.ts";
import { faultLog } from "../cluster/fault-log.ts";
import { later } from "../cluster/later.ts";

type Registered = (typeof registry)[keyof typeof registry];
type SpecOf<D> = D extends { isMild?(spec: infer S): boolean } ? S : never;
type EventOf<D> = D extends { describe(event: infer E, lastsUs: number): string } ? E : never;

/** A fault of a scenario. It occurs repeatedly: after `every`, for as long as `lasts`. */
export type Fault = FaultTiming & SpecOf<Registered>;
export type FaultEvent = EventOf<Registered>;

type AnySpec = Pick<Fault, "type">;
export type AnyTimedFault = TimedFault<AnySpec, StoredFaultEvent>;
type Definition = AnyTimedFault | TriggeredFault<AnySpec>;

/** Sorted here, because a bundler may list a module's exports in another order. */
const DEFINITIONS: readonly Definition[] = Object.entries(registry)
  .sort(([a], [b]) => (a < b ? -1 : 1))
  .map(([, definition]) => definition);

const BY_FAULT = indexBy(DEFINITIONS, ({ types }) => types);
const BY_EVENT = indexBy(
  DEFINITIONS.filter((one) => "events" in one),
  ({ events }) => Object.keys(events),
);

function indexBy<D>(
  definitions: readonly D[],
  typesOf: (definition: D) => readonly string[],
): ReadonlyMap<string, D> {
  const entries = definitions.flatMap((one) => typesOf(one).map((type) => [type, one] as const));
  const index = new Map(entries);
  assert(index.size === entries.length, "no two faults share a type");
  return index;
}

function find<D>(index: ReadonlyMap<string, D>, type: string): D {
  const definition = index.get(type);
  assert(definition !== undefined, `the fault ${type} is registered`);
  return definition;
}

export const definitionOf = ({ type }: Fault): Definition => find(BY_FAULT, type);

export const EVENT_TYPES: readonly string[] = [...BY_EVENT.keys()];

/** Undefined if this version has no such event. */
export const eventFields = (type: string): Readonly<Record<string, FieldKind>> | undefined =>
  BY_EVENT.get(type)?.events[type];

export const describeFault = (event: FaultEvent | StoredFaultEvent, lastsUs: number): string =>
  find(BY_EVENT, event.type).describe(event, lastsUs);

export function installFaults(world: World): void {
  for (const definition of DEFINITIONS) definition.install?.(world);
}

/**
 * Injects and logs a fault event, and schedules its end. `name` identifies the decision. Returns
 * false if it had no target.
 */
export function injectFault(
  world: World,
  name: string,
  event: FaultEvent | StoredFaultEvent,
  lastsUs: number,
): boolean {
  const { timeUs, trace } = world;
  const injected = find(BY_EVENT, event.type).inject(world, event, lastsUs);
  if (injected === undefined) return false;
  faultLog(world).push({ event, fromUs: timeUs, toUs: timeUs + lastsUs });
  const text = describeFault(event, lastsUs);
  narrate(trace, timeUs, "fault", text);
  emit(world, FAULT_INJECTED, event.type, text, lastsUs);
  if (injected.end !== undefined) later(world, lastsUs, `end of ${event.type}`, injected.end);
  world.decisions.decisionLog?.strikes.push({ name, atUs: timeUs, lastsUs, strike: event });
  return true;
}
