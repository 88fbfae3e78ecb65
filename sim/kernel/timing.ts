/**
 * What work costs in virtual time. A step keeps its server busy for the inputs, messages, entries
 * and reads that it handled. Its messages and writes start when it ends, and inputs that arrive
 * meanwhile wait, so a server can be saturated.
 */
import type { PlacementEffect } from "../../engine/placement/types.ts";
import { ENTRY_WORK } from "../../engine/storage/read-budget.ts";
import type { StoreEffect } from "../../engine/store/types.ts";
import { type Decisions, seededDraws, settle } from "../base/decisions/decisions.ts";
import type { Machine, World } from "./world.ts";
import { pick } from "../base/random.ts";
import type { Timing } from "./knobs.ts";

/** Microseconds, of the order of a real node's. A step itself costs `turnUs`. */
const INPUT_US = 5;
const SEND_US = 10;
const ENTRY_US = 3;
const REPLICA_US = 10;
const WRITTEN_BYTES_PER_US = 200;
const SSD_READ_US = 100;
/** Reads are asynchronous, change between both paths, or block. */
const PAGE_CACHE_PERCENTS = [0, 0, 30, 100];

export function drawTiming(decisions: Decisions, isUsual: boolean): Timing {
  const setting = (name: keyof Timing, usual: number, others: readonly number[]): number => {
    const choices = isUsual ? [usual] : [usual, usual, usual, ...others];
    return settle(decisions, name, pick(seededDraws(decisions, `knob/${name}`), choices), 0);
  };
  return {
    cpuFactor: setting("cpuFactor", 1, [5]),
    readUs: setting("readUs", SSD_READ_US, [5 * SSD_READ_US]),
    pageCachePercent: settle(
      decisions,
      "pageCachePercent",
      pick(seededDraws(decisions, "knob/pageCachePercent"), PAGE_CACHE_PERCENTS),
      -1,
    ),
  };
}

export const isTimed = ({ timing }: World): boolean => timing.cpuFactor > 0;

/** What a step did. */
export interface StepWork {
  readonly inputs: number;
  readonly effects: readonly (StoreEffect | PlacementEffect)[];
  /** Replicas that it changed. */
  readonly replicas: number;
  /** The work, in the units of `ReadBudget`. */
  readonly readWork: number;
  /** The time of its timed reads (`reads.ts`). */
  readonly blockedUs?: number;
}

/** Extends the running step by its work. Call it before the effects are performed. */
export function chargeStep(world: World, machine: Machine, work: StepWork): void {
  if (!isTimed(world)) return;
  const scale = machine.kind === "store" ? machine.regionScale : 1;
  let us = work.inputs * INPUT_US + work.replicas * REPLICA_US * scale + work.readWork / ENTRY_WORK;
  for (const effect of work.effects) us += effectUs(effect, scale);
  const { cpuFactor, readUs } = world.timing;
  machine.busyUntilUs +=
    Math.ceil(us * cpuFactor * machine.cpuSlowdown) +
    machine.disk.takeReadCount() * readUs +
    machine.disk.takeReadingUs() +
    (work.blockedUs ?? 0);
  machine.outputAtUs = machine.busyUntilUs;
}

function effectUs(effect: StoreEffect | PlacementEffect, regionScale: number): number {
  if (effect.type === "write") {
    let bytes = 0;
    for (const one of effect.operations) if (one.type === "append") bytes += one.bytes.length;
    return SEND_US + bytes / WRITTEN_BYTES_PER_US;
  }
  if (effect.type === "read") return INPUT_US;
  if (effect.type === "log" || effect.type === "yield") return 0;
  if (effect.type !== "send" || effect.message.type !== "raft") return SEND_US;
  const { message } = effect.message;
  const entries = message.type === "append_request" ? message.entries.length : 0;
  return (SEND_US + entries * ENTRY_US) * regionScale;
}

/** When what a node sends or writes now leaves it: at the end of its step. */
export const departureUs = ({ servers, timeUs }: World, node: number): number =>
  node < servers.length ? Math.max(timeUs, (servers[node] as Machine).outputAtUs) : timeUs;
