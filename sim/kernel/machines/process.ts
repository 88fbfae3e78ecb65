/** What all server processes do: reply, write, log, crash, pause and resume. */
import type { StoreId, Ticket } from "../../../engine/base/ids.ts";
import type { LogEffect } from "../../../engine/base/log.ts";
import { REFUSED_VOTE, REJECTED_MESSAGE } from "../../../engine/raft/rejections.ts";
import type { DiskInput, Lane } from "../../../engine/storage/disk.ts";
import type { StoreEffect } from "../../../engine/store/types.ts";
import { performStream } from "../streams.ts";
import type { Machine, Outcome, StoreMachine, World } from "../world.ts";
import type { Crash } from "../../disk/disk.ts";
import { drawsOf } from "../../base/decisions/decisions.ts";
import { onBeginning, onEnding } from "../../disk/randomness.ts";
import { schedule } from "../event-queue.ts";
import { nameOf, withStoreNames } from "../names.ts";
import { below, chance } from "../../base/random.ts";
import { narrateNow } from "../../base/trace/trace.ts";
import { sendAnswer } from "../transport.ts";
import { givePlacement, giveStore, wake } from "../inbox.ts";
import { departureUs } from "../timing.ts";
import { emit, type PerRun, perRun } from "../run-state.ts";
import {
  DISK_LOST,
  EFFECT_PERFORMED,
  EFFECT_STARTING,
  OPEN_FAILED,
  type ServerEffect,
  WARNING_LOGGED,
} from "../events.ts";

/** The effects that stores and placement members do not share. */
export type OwnEffect<Effect> = Exclude<
  Effect,
  { type: "write" | "refuse" | "stream" | "log" | "stop" }
>;

/** Performs the effects of a start or a step, until the process ends. */
export function performEffects<Effect extends ServerEffect>(
  world: World,
  machine: Machine,
  effects: readonly Effect[],
  performOwn: (effect: OwnEffect<Effect>) => void,
): void {
  const { incarnation } = machine;
  // Raft's explanations do not count, so that a schedule does not depend on them.
  const last = effects.findLast((one: ServerEffect) => one.type !== "log" || !isRaftLine(one));
  for (const effect of effects as readonly ServerEffect[]) {
    emit(world, EFFECT_STARTING, machine, effect);
    if (machine.kind === "store" && machine.state !== undefined)
      machine.meter?.count(effect as StoreEffect, machine.state);
    if (effect.type === "stop") {
      stopped(world, machine, effect.reason);
      machine.hasStoppedItself = true;
      return;
    }
    if (effect.type === "write") {
      machine.disk.submit(effect);
      startWrite(world, machine, effect.lane);
    } else if (effect.type === "refuse") {
      const { code, message } = effect;
      answer(world, machine, effect.ticket, { type: "refused", code, message });
    } else if (effect.type === "stream") performStream(machine, effect);
    else if (effect.type === "log") logged(world, machine, effect);
    else performOwn(effect as OwnEffect<Effect>);
    emit(world, EFFECT_PERFORMED, machine, effect, effect === last);
    if (machine.incarnation !== incarnation) return;
  }
}

/** Answers the call of this ticket, unless it was cancelled. */
export function answer(world: World, machine: Machine, ticket: Ticket, outcome: Outcome): void {
  const call = machine.serving.get(ticket);
  if (call === undefined) return;
  machine.serving.delete(ticket);
  sendAnswer(world, call, outcome);
}

function startWrite(world: World, machine: Machine, track: Lane): void {
  const durationUs = machine.disk.start(
    onBeginning(machine.diskRandomness, track),
    track,
    world.timeUs,
  );
  if (durationUs === undefined) return;
  const { incarnation } = machine;
  const stallUs = track === "log" ? takeStallUs(machine) : 0;
  const startUs = Math.max(departureUs(world, machine.node), machine.disk.model.writesHangUntilUs);
  const time = startUs + durationUs + stallUs;
  schedule(world.queue, time, { type: "disk", machine, incarnation, track });
}

function takeStallUs({ logStalls }: Machine): number {
  if (logStalls === undefined) return 0;
  logStalls.onFirst?.();
  logStalls.onFirst = undefined;
  return logStalls.stallsUs.shift() ?? 0;
}

/** Completes a write. A paused process gets the completion when it resumes. */
export function finishWrite(world: World, machine: Machine, track: Lane): void {
  const input: DiskInput = machine.disk.finish(onEnding(machine.diskRandomness, track), track);
  machine.inbox.push(input);
  startWrite(world, machine, track);
  wake(world, machine);
}

/** Kills the process. With `power`, the disk may also lose unsynced data. */
export function crash(world: World, machine: Machine, kind: Crash): void {
  if (machine.status === "down" || machine.status === "broken") return;
  machine.status = "down";
  machine.hasStoppedItself = false;
  machine.incarnation += 1;
  machine.turnDue = false;
  machine.inbox = [];
  machine.outputAtUs = 0;
  const name = `crash/${machine.name}/${machine.starts}`;
  machine.disk.crash(kind, drawsOf(world.decisions, name));
  machine.state = undefined;
  if (machine.kind === "store") machine.jobs.clear();
  const isNotified = (who: string, millionths: number): boolean =>
    chance(drawsOf(world.decisions, `${name}/told/${who}`), millionths);
  for (const call of machine.serving.values()) {
    // A lost machine leaves its callers waiting; a dead process resets their connections.
    if (kind === "process" || isNotified(nameOf(world, call.from), 300_000)) {
      sendAnswer(world, call, { type: "lost" });
    }
  }
  machine.serving.clear();
  notifyPeers(world, machine, (peer) => isNotified(peer.name, 500_000));
}

/**
 * Erases the store's disk. It restarts as a new store at a new address, so messages to the old one
 * are dropped.
 */
export function loseDisk(
  world: World,
  machine: StoreMachine,
  why: string = "its disk was lost",
): void {
  const { node, config, losses } = machine;
  crash(world, machine, "power");
  machine.status = "down";
  machine.disk.erase();
  machine.seen.clear();
  emit(world, DISK_LOST, machine);
  losses.push({
    timeUs: world.timeUs,
    store: machine.id,
    incarnation: machine.incarnation,
    why,
  });
  machine.id = 0 as StoreId;
  const host = `store${node + 1}-${losses.length + 1}`;
  machine.config = { ...config, address: `${host}:20160`, statusAddress: `${host}:20180` };
  const { events } = world.queue;
  for (const [i, event] of events.entries()) {
    const isForIt =
      (event.type === "message" && event.to === node) ||
      (event.type === "request" && event.call.to === machine);
    if (isForIt) events[i] = { type: "action", name: "nobody there", run: () => undefined };
  }
}

/** Some of the others notice at once that their connection to a crashed process is gone. */
function notifyPeers(world: World, crashed: Machine, isNotified: (peer: Machine) => boolean): void {
  if (crashed.kind === "store") {
    for (const peer of world.stores) {
      if (peer === crashed || crashed.id === 0 || !isNotified(peer)) continue;
      giveStore(world, peer, { type: "unreachable", store: crashed.id });
    }
    return;
  }
  for (const peer of world.members) {
    if (peer === crashed || !isNotified(peer)) continue;
    givePlacement(world, peer, { type: "unreachable", member: crashed.id });
  }
}

/** During the faults, a start of these servers waits until that time. */
export const downUntilUs: PerRun<Map<Machine, number>> = perRun(() => new Map());

/** Starts the process after `delayUs`, unless something else has started it by then. */
export function startLater(world: World, machine: Machine, delayUs: number): void {
  schedule(world.queue, world.timeUs + delayUs, {
    type: "start",
    machine,
    incarnation: machine.incarnation,
  });
}

/** Kills the process, and starts it again after `downUs`. */
export function restart(world: World, machine: Machine, kind: Crash, downUs: number): void {
  crash(world, machine, kind);
  startLater(world, machine, downUs);
}

/** Pauses the process. Its inputs accumulate. */
export function pause(machine: Machine): void {
  if (machine.status === "up") machine.status = "paused";
}

export function resume(world: World, machine: Machine): void {
  if (machine.status !== "paused") return;
  machine.status = "up";
  machine.turnDue = false;
  wake(world, machine);
}

/** The engine asks for the process to end; an operator starts it again a little later. */
export function stopped(world: World, machine: Machine, reason: string): void {
  narrateNow(world, "node", `${machine.name} stops: ${withStoreNames(world, reason)}`);
  crash(world, machine, "process");
  const random = drawsOf(world.decisions, `operator/${machine.name}/${machine.starts}`);
  startLater(world, machine, 500_000 + below(random, 1_500_000));
}

/** What a node logs above debug level becomes part of the story, up to a limit. */
export function logged(world: World, machine: Machine, effect: LogEffect): void {
  if (effect.level !== "error" && effect.level !== "warn" && !isRaftLine(effect)) return;
  const fields = Object.entries(effect.fields).map(([name, value]) =>
    name === "store" ? storeField(world, value) : `${name}=${value}`,
  );
  const text = `${machine.name}: ${withStoreNames(world, [effect.message, ...fields].join(" "))}`;
  if (isRaftLine(effect)) {
    world.trace.raftLines.push({ timeUs: world.timeUs, topic: "raft", text });
    return;
  }
  narrateNow(world, "node", text);
  emit(world, WARNING_LOGGED, machine, effect, text);
}

const isRaftLine = ({ message }: LogEffect): boolean =>
  message === REFUSED_VOTE || message === REJECTED_MESSAGE;

/** Nodes log the id that PD gave a store. The run's log numbers stores by their machines. */
function storeField({ stores }: World, id: unknown): string {
  const index = stores.findIndex((store) => store.id === id);
  return index < 0 ? `store_id=${String(id)}` : `store=${index + 1}`;
}

/** The server cannot open its data, and stays down. During a read fault it is started again. */
export function refuseToStart(
  world: World,
  machine: Machine,
  problem: {
    readonly reason: string;
    readonly file: string;
    readonly offset: number;
    readonly detail: string;
  },
): void {
  const place = `${problem.file} at ${problem.offset}`;
  const text = `${machine.name} cannot open its data: ${problem.reason}, ${place}: ${problem.detail}`;
  if (machine.disk.readFault !== undefined)
    return stopped(world, machine, `${place}: ${problem.detail}`);
  machine.status = "broken";
  emit(world, OPEN_FAILED, machine, text);
}
