/**
 * A member of the placement driver as a machine of the world: the engine's `open` and `step` around
 * one simulated disk and clock.
 */
import type { PeerId } from "../../../engine/base/ids.ts";
import type { PlacementEffect, PlacementMessage } from "../../../engine/placement/types.ts";
import type { Payload, PlacementMachine, World } from "../world.ts";
import { unreachable } from "../../../engine/base/assert.ts";
import * as codec from "../../../engine/placement/codec.ts";
import * as engine from "../../../engine/placement/index.ts";
import { readClock } from "../../clock/clock.ts";
import { buggify } from "../buggify.ts";
import { sendMessage } from "../transport.ts";
import { chargeStep } from "../timing.ts";
import { givePlacement, takeInputs } from "../inbox.ts";
import { answer, performEffects, refuseToStart } from "./process.ts";
import type { PeerLevels } from "../../../engine/base/features.ts";
import { emit } from "../run-state.ts";
import {
  PLACEMENT_CHANGED,
  SERVER_OPENED,
  RAFT_MESSAGE_PRODUCED,
  PLACEMENT_STEPPED,
  MESSAGE_SENT,
} from "../events.ts";
import { peerOf } from "../../../engine/placement/catalog/peers.ts";
import { faultyReader } from "../../disk/read-fault.ts";

export function open(world: World, machine: PlacementMachine): void {
  const now = readClock(machine.clock, world.timeUs);
  const config = { ...machine.config, seed: machine.config.seed + machine.starts };
  const opened = engine.open(faultyReader(machine.disk, machine.disk), config, now);
  if (!opened.ok) return refuseToStart(world, machine, opened);
  machine.state = opened.state;
  emit(world, PLACEMENT_CHANGED, machine, opened.state);
  emit(world, SERVER_OPENED, machine, opened.effects);
  perform(world, machine, opened.effects);
}

export function turn(world: World, machine: PlacementMachine): void {
  const { state } = machine;
  if (state === undefined) return;
  if (engine.needsDiscovery(state)) discover(world, machine);
  const inbox = takeInputs(world, machine);
  const result = engine.step(state, readClock(machine.clock, world.timeUs), inbox);
  machine.state = result.state;
  const { state: after, effects } = result;
  for (const effect of effects) {
    if (effect.type !== "send" || effect.message.type !== "raft") continue;
    const { from, to, message } = effect.message;
    const [sender, receiver] = [peerOf(machine.id, from), peerOf(effect.to, to)];
    emit(world, RAFT_MESSAGE_PRODUCED, machine, 0, sender, receiver, message);
  }
  emit(world, PLACEMENT_CHANGED, machine, after);
  emit(world, PLACEMENT_STEPPED, { machine, before: state, after, inputs: inbox, effects });
  chargeStep(world, machine, { inputs: inbox.length, effects, replicas: 0, readWork: 0 });
  perform(world, machine, effects);
}

/** Stands for the HTTP request of `--join`. */
function discover(world: World, machine: PlacementMachine): void {
  const leader = world.members.find(({ state }) => state && engine.isLeader(state))?.state;
  if (leader === undefined) return;
  machine.inbox.push({
    type: "discovered",
    members: engine.membersOf(leader),
  });
}

export function receive(
  world: World,
  from: number,
  machine: PlacementMachine,
  payload: Payload,
  levels: PeerLevels,
): void {
  const sender = world.members.find((member) => member.node === from);
  if (sender === undefined) return;
  const message = decoded(world, payload);
  givePlacement(world, machine, { type: "received", from: sender.id, message, levels });
}

function perform(
  world: World,
  machine: PlacementMachine,
  effects: readonly PlacementEffect[],
): void {
  // Listeners read the results of admin commands from the step.
  performEffects(world, machine, effects, (effect) => {
    if (effect.type === "send") send(world, machine, effect.to, effect.message);
    else if (effect.type === "reply")
      answer(world, machine, effect.ticket, { type: "reply", reply: effect.reply });
    else if (effect.type !== "admin_done") unreachable(effect);
  });
}

function send(
  world: World,
  machine: PlacementMachine,
  to: PeerId,
  message: PlacementMessage,
): void {
  const target = world.members.find((member) => member.id === to);
  if (target === undefined) return;
  // The transport needs the address from the engine.
  if (machine.state && engine.findMember(machine.state, to) === undefined) return;
  const payload = world.knobs.byReference ? message : codec.encodeMessage(message, world.wire);
  emit(world, MESSAGE_SENT, machine, () => codec.encodeMessage(message, world.wire));
  const levels = machine.state && engine.levelsOf(machine.state);
  sendMessage(
    world,
    machine.node,
    target.node,
    message,
    { type: typeOf(message), payload },
    levels,
  );
  if (buggify(world, machine, "false_unreachable")) {
    givePlacement(world, machine, { type: "unreachable", member: to });
  }
}

const typeOf = (message: PlacementMessage): string =>
  message.type === "raft" ? message.message.type : message.type;

function decoded(world: World, payload: Payload): PlacementMessage {
  if (!(payload instanceof Uint8Array)) return payload as PlacementMessage;
  const result = codec.decodeMessage(payload, world.wire);
  if (!result.ok) throw new Error(`a message does not decode: ${result.reason}`);
  return result.value;
}
