/**
 * A store as a machine of the world: the engine's `open` and `step` around one simulated disk and
 * clock, and the effects that only stores have.
 */
import type { Ticket } from "../../../engine/base/ids.ts";
import type { PdCall } from "../../../engine/protocol/services.ts";
import type { StoreEffect, StoreMessage } from "../../../engine/store/types.ts";
import type { Payload, StoreMachine, World } from "../world.ts";
import { unreachable } from "../../../engine/base/assert.ts";
import { crc32 } from "../../../engine/base/checksum.ts";
import type { SendEffect } from "../../../engine/region/types.ts";
import { CountingReader, countMessage } from "../../../engine/storage/io-counts.ts";
import { TableCache } from "../../../engine/storage/table/cache.ts";
import type { PeerLevels } from "../../../engine/base/features.ts";
import { createWriter } from "../../../engine/protocol/writer.ts";
import { encodeAppendBatch, fitsAppendBatch } from "../../../engine/region/append-batch.ts";
import * as engine from "../../../engine/store/index.ts";
import { readClock } from "../../clock/clock.ts";
import { drawsOf } from "../../base/decisions/decisions.ts";
import { schedule } from "../event-queue.ts";
import { below } from "../../base/random.ts";
import { narrateNow } from "../../base/trace/trace.ts";
import { stoppingServers } from "../connections.ts";
import { buggify } from "../buggify.ts";
import { piecesInTransit, queuePiece } from "../slow-links.ts";
import { sendMessage, sizeOf } from "../transport.ts";
import { giveStore, takeInputs } from "../inbox.ts";
import { chargeStep } from "../timing.ts";
import { beginJob } from "./jobs.ts";
import { answer, performEffects, refuseToStart, stopped } from "./process.ts";
import { pdClientOf } from "./pd-client.ts";
import { beginRead, openTables, takeBlockedUs } from "./reads.ts";
import { startPlugin } from "./plugins.ts";
import { SIMULATED_PORTS } from "./eval-ports.ts";
import { emitChanges } from "./replica-changes.ts";
import { emit } from "../run-state.ts";
import { SERVER_OPENED, RAFT_MESSAGE_PRODUCED, STORE_STEPPED, MESSAGE_SENT } from "../events.ts";
import { serviceOf } from "../request-path.ts";
import { coprocessorOf } from "../../../engine/coprocessor/job.ts";
import type { StepPorts } from "../../../engine/store/reads/state.ts";

/** The size of the observers' table cache. */
const WATCHED_BYTES = 4 << 20;

export function open(world: World, machine: StoreMachine): void {
  const now = readClock(machine.clock, world.timeUs);
  const config = { ...machine.config, seed: machine.config.seed + machine.starts };
  openTables(world, machine);
  machine.meter = new engine.IoMeter(machine.tables.reads.io);
  machine.watched = new TableCache(machine.disk.observer(), WATCHED_BYTES);
  const opened = engine.open(machine.tables, config, now);
  if (!opened.ok) return refuseToStart(world, machine, opened);
  machine.state = opened.state;
  machine.reader = undefined;
  // Recovery may block.
  machine.timedReads?.needless.splice(0);
  machine.pdClient = pdClientOf(world, machine);
  machine.seen.clear();
  machine.seenReplicas = undefined;
  noteIdentity(machine);
  emitChanges(world, machine, opened.state);
  emit(world, SERVER_OPENED, machine, opened.effects);
  perform(world, machine, opened.effects);
}

export function turn(world: World, machine: StoreMachine): void {
  const { state } = machine;
  if (state === undefined) return;
  const inbox = withPiecesInTransit(world, machine, takeInputs(world, machine));
  if (buggify(world, machine, "cold_cache")) machine.tables.clear();
  const result = engine.step(
    machine.reader?.beforeStep(state) ?? state,
    readClock(machine.clock, world.timeUs),
    machine.tables,
    inbox,
    portsOf(world, machine),
  );
  machine.state = result.state;
  noteIdentity(machine);
  const { state: after, effects, readWork } = result;
  for (const effect of effects) {
    if (effect.type !== "send" || effect.message.type !== "raft") continue;
    const { region, from, to, message } = effect.message;
    emit(world, RAFT_MESSAGE_PRODUCED, machine, region, from, to, message);
  }
  const changes = emitChanges(world, machine, after);
  emit(world, STORE_STEPPED, {
    machine,
    before: state,
    after,
    inputs: inbox,
    effects,
    readWork,
    changes,
  });
  const blockedUs = takeBlockedUs(machine);
  chargeStep(world, machine, {
    inputs: inbox.length,
    effects,
    replicas: changes.length,
    readWork,
    blockedUs,
  });
  perform(world, machine, effects);
  restartAfterDiskFailure(world, machine, state);
  stopCleanly(world, machine, state);
}

function withPiecesInTransit(
  world: World,
  machine: StoreMachine,
  inputs: engine.StoreInput[],
): engine.StoreInput[] {
  const inTransit = piecesInTransit(world, machine);
  if (inTransit.length === 0) return inputs;
  return inputs.map((input) => (input.type === "tick" ? { ...input, inTransit } : input));
}

const PORTS: StepPorts = { coprocessor: coprocessorOf(SIMULATED_PORTS) };

function portsOf(world: World, machine: StoreMachine): StepPorts {
  const { path } = serviceOf(world);
  if (path === undefined) return PORTS;
  return {
    ...PORTS,
    refuseImport: (context) => path.refusal(machine, "import", context),
  };
}

function stopCleanly(world: World, machine: StoreMachine, before: engine.StoreState): void {
  const pd = machine.state?.pd;
  if (pd === undefined) return;
  if (machine.state?.drain?.isDone === true) {
    // The fault `planned_stop` first lets it answer its calls.
    if (stoppingServers(world).get(machine)?.incarnation !== machine.incarnation)
      stopped(world, machine, "clean stop");
  } else if (pd.heartbeatAt > before.pd.heartbeatAt && buggify(world, machine, "clean_stop")) {
    giveStore(world, machine, { type: "drain" });
  }
}

/** After a disk failure a store stays up to report it, until an operator restarts it. */
function restartAfterDiskFailure(
  world: World,
  machine: StoreMachine,
  before: engine.StoreState,
): void {
  if (machine.state === undefined || engine.diskFailure(before) !== undefined) return;
  const trouble = engine.diskFailure(machine.state);
  if (trouble === undefined) return;
  narrateNow(world, "node", `${machine.name} has a disk failure: ${trouble.reason}`);
  const { incarnation } = machine;
  const random = drawsOf(world.decisions, `operator/${machine.name}/${machine.starts}/trouble`);
  const delayUs = 200_000 + below(random, 2_000_000);
  const awaitsRepair = below(random, 2) === 0 || world.knobs.productionTimers;
  const run = (): void => {
    if (machine.incarnation !== incarnation) return;
    if (awaitsRepair && machine.disk.model.syncFailure > 0) wait();
    else stopped(world, machine, "restarted by the operator");
  };
  const wait = (): void =>
    schedule(world.queue, world.timeUs + delayUs, { type: "action", name: "operator", run });
  wait();
}

export function receive(
  world: World,
  from: number,
  machine: StoreMachine,
  payload: Payload,
  levels: PeerLevels,
): void {
  const sender = world.stores.find((store) => store.node === from);
  if (sender === undefined) return;
  const message = engine.receivedMessage(decoded(world, payload), crc32);
  giveStore(world, machine, { type: "received", from: sender.id, message, levels });
}

function perform(world: World, machine: StoreMachine, effects: readonly StoreEffect[]): void {
  performEffects(world, machine, effects, (effect) => {
    switch (effect.type) {
      case "send":
        return send(world, machine, effect);
      case "read":
        return beginRead(world, machine, effect);
      case "job":
        return beginJob(world, machine, effect.ticket, effect.job);
      case "run_plugin":
        return startPlugin(world, machine, effect.ticket, effect.request);
      case "reply":
        machine.plugins?.waiting.get(effect.ticket)?.(effect.reply);
        return answer(world, machine, effect.ticket, { type: "reply", reply: effect.reply });
      case "ask_placement":
        return askPlacement(world, machine, effect.ticket, effect.call);
      case "finish_commit":
        // The workload `defective-clients` runs the finisher, as a client.
        return;
      case "yield":
        return giveStore(world, machine, { type: "resume" });
      default:
        return unreachable(effect);
    }
  });
}

function askPlacement(world: World, machine: StoreMachine, ticket: Ticket, call: PdCall): void {
  const { incarnation } = machine;
  machine.pdClient?.call(call, (reply) => {
    if (machine.incarnation !== incarnation) return;
    const replied =
      reply && !buggify(world, machine, "lost_answer")
        ? ({ ok: true, reply } as const)
        : ({ ok: false, reason: "unavailable" } as const);
    giveStore(world, machine, { type: "placement_answer", ticket, answer: replied });
  });
}

function send(world: World, machine: StoreMachine, effect: SendEffect): void {
  const { to } = effect;
  const io = machine.meter!.countOf(effect.message);
  const message =
    effect.range === undefined
      ? effect.message
      : engine.sentMessage(effect, new CountingReader(machine.disk.untimed(), io));
  // The read of a piece delays others. The piece itself waits for the disk of its receiver.
  if (effect.range !== undefined) machine.disk.transferUs(world.timeUs, effect.range.length);
  const target = world.stores.find((store) => store.id === to);
  // Id 0 marks a store that has no id yet.
  if (target === undefined || to === 0) return;
  const levels = machine.state && engine.levelsOf(machine.state);
  // A batch of one, so that each append is lost, delayed or held by itself.
  const encode = (): Uint8Array =>
    fitsAppendBatch(message)
      ? encodeAppendBatch([message], createWriter())
      : engine.encodeStoreMessage(message, world.wire);
  const payload = world.knobs.byReference ? message : encode();
  emit(world, MESSAGE_SENT, machine, encode);
  const transmit = (): void => {
    countMessage(io, sizeOf(payload));
    sendMessage(
      world,
      machine.node,
      target.node,
      message,
      { type: typeOf(message), payload },
      levels,
    );
  };
  if (engine.isPiece(message)) queuePiece(world, machine, target, message, transmit);
  else transmit();
  if (buggify(world, machine, "false_unreachable")) {
    giveStore(world, machine, { type: "unreachable", store: to });
  }
}

const typeOf = (message: StoreMessage): string =>
  message.type === "raft" ? message.message.type : message.type;

/** Decoding must succeed, because the network does not corrupt bytes. */
function decoded(world: World, payload: Payload): StoreMessage {
  if (!(payload instanceof Uint8Array)) return payload as StoreMessage;
  const result = engine.decodeStoreMessages(payload, world.wire);
  if (!result.ok) throw new Error(`a message does not decode: ${result.reason}`);
  return result.value[0]!;
}

/** A store that lost its first identity before it was durable gets another one. */
function noteIdentity(machine: StoreMachine): void {
  if (machine.state !== undefined) machine.id = engine.storeId(machine.state) ?? machine.id;
}
