/**
 * Drives the engine's stores without the kernel's events. Messages and writes take no time unless a
 * fault delays them, so nearly every step is one of Raft or of leases. The cluster's checkers
 * watch these stores through the kernel's event types. They do not watch a copy.
 */
import { crc32 } from "../../../engine/base/checksum.ts";
import { receivedMessage, sentMessage } from "../../../engine/region/transfer.ts";
import { assert } from "../../../engine/base/assert.ts";
import type { Ticket } from "../../../engine/base/ids.ts";
import type { TikvCall, TikvReply } from "../../../engine/protocol/services.ts";
import { createWriter } from "../../../engine/protocol/writer.ts";
import * as batches from "../../../engine/region/append-batch.ts";
import { TableCache } from "../../../engine/storage/table/cache.ts";
import type { TableDamage } from "../../../engine/storage/table/types.ts";
import { runStoreJob } from "../../../engine/store/disk/jobs.ts";
import * as engine from "../../../engine/store/index.ts";
import type { StoreEffect, StoreInput, StoreMessage } from "../../../engine/store/types.ts";
import { below, type QuickRandom, quickRandom, shuffled } from "../../base/random.ts";
import { mix } from "../../base/trace/hash.ts";
import { publishedOf } from "../../checkers/published-state.ts";
import { verify } from "../../checkers/published-step.ts";
import type { CheckName } from "../../checkers/verdict.ts";
import { readClock } from "../../clock/clock.ts";
import type { Crash } from "../../disk/disk.ts";
import { RAFT_MESSAGE_PRODUCED, STORE_STEPPED } from "../../kernel/events.ts";
import { answer as answerCall, logged } from "../../kernel/machines/process.ts";
import { emitChanges } from "../../kernel/machines/replica-changes.ts";
import { emit } from "../../kernel/run-state.ts";
import { performStream } from "../../kernel/streams.ts";
import type { StoreMachine, World } from "../../kernel/world.ts";
import { answer, type Placement } from "./placement.ts";

export const TICK_US = 200_000;
/** The node number of PD in rules. */
export const PD = -1;
const CACHE_BYTES = 1 << 20;
/** More steps than this without time passing are a livelock. */
const MAX_STEPS = 10_000;

/** Mutable. */
export interface Node {
  readonly machine: StoreMachine;
  /** What the disk has yet to do, in order. A crash loses it. */
  work: Extract<StoreEffect, { readonly type: "write" | "job" }>[];
  /** The latest responses that it has handled, newest first. */
  responses: readonly StoreInput[];
  stalledUntilUs: number;
  /** The end of a pause, or when a crashed store starts. */
  stoppedUntilUs: number;
  /** What the next read of a client finds corrupt, if anything. */
  findDamage?: (() => TableDamage | undefined) | undefined;
}

/** A fault of the network, or one that waits for a message. */
export interface Rule {
  readonly untilUs: number;
  /** The delays of the message's copies, if the rule decides them. None: it is lost. */
  delaysUs(from: number, to: number, kind: string, region?: number): readonly number[] | undefined;
}

export const replicasOf = ({ machine: { state } }: Node): readonly engine.Replica[] =>
  state === undefined ? [] : engine.replicas(state);

export class Stores {
  readonly random: QuickRandom = quickRandom();
  readonly world: World;
  readonly nodes: readonly Node[];
  readonly pd: Placement;
  timeUs = 0;
  isCopy = false;
  rules: Rule[] = [];
  /** If set, region heartbeats wait here for their response, so that an order can come at once. */
  heartbeats: (() => void)[] | undefined;
  #late: { readonly atUs: number; readonly to: number; readonly input: StoreInput }[] = [];
  readonly #callers = new Map<Ticket, (reply: TikvReply) => void>();

  constructor(world: World, nodes: readonly Node[], pd: Placement) {
    [this.world, this.nodes, this.pd] = [world, nodes, pd];
  }

  /** The same stores without faults or operators. Those not in `kept` are down for ever. */
  copy(kept: readonly Node[]): Stores {
    const nodes = this.nodes.map((node): Node => {
      const { machine: old, work } = node;
      if (!kept.includes(node))
        return { ...node, machine: { ...old, state: undefined }, stoppedUntilUs: Infinity };
      const disk = old.disk.clone();
      const tables = new TableCache(disk, CACHE_BYTES);
      const machine = { ...old, disk, tables, inbox: [...old.inbox] };
      return { machine, work: [...work], responses: [], stalledUntilUs: 0, stoppedUntilUs: 0 };
    });
    const copy = new Stores(this.world, nodes, { ...this.pd, operators: [] });
    [copy.isCopy, copy.timeUs, copy.#late] = [true, this.timeUs, [...this.#late]];
    copy.random.reseed(this.random.int32(), 0);
    return copy;
  }

  /** Whether PD's order to change a region's members is on its way to a store. */
  get hasChangeInFlight(): boolean {
    const inputs = [
      ...this.#late.map(({ input }) => input),
      ...this.nodes.flatMap(({ machine }) => machine.inbox),
    ];
    return inputs.some((input) => {
      if (input.type !== "placement_answer" || !input.answer.ok) return false;
      const { method, response } = input.answer.reply;
      return (
        method === "RegionHeartbeat" && (response.changePeer ?? response.changePeerV2) !== undefined
      );
    });
  }

  /** When a store next has work, apart from ticks. */
  get dueUs(): number {
    let us = this.#late.reduce((least, { atUs }) => Math.min(least, atUs), Infinity);
    for (const { machine, work, stoppedUntilUs, stalledUntilUs } of this.nodes) {
      if (machine.inbox.length > 0) us = Math.min(us, stoppedUntilUs);
      else if (work.length > 0) us = Math.min(us, Math.max(stoppedUntilUs, stalledUntilUs));
    }
    return us;
  }

  /** Ticks the stores at `timeUs`, and starts those whose time has come. */
  tick(timeUs: number): void {
    this.timeUs = timeUs;
    if (!this.isCopy) this.world.timeUs = timeUs;
    this.rules = this.rules.filter(({ untilUs }) => untilUs > timeUs);
    for (const node of this.nodes) {
      if (node.stoppedUntilUs > timeUs) continue;
      if (node.machine.state === undefined) this.start(node);
      node.machine.inbox.push({ type: "tick" });
    }
    this.settle();
  }

  /** Steps stores in random order until none has work, or `limit` times. */
  settle(limit: number = Infinity): void {
    const { timeUs } = this;
    for (const { atUs, to, input } of this.#late) if (atUs <= timeUs) this.give(to, input);
    this.#late = this.#late.filter(({ atUs }) => atUs > timeUs);
    const writes = (node: Node): boolean => node.work.length > 0 && node.stalledUntilUs <= timeUs;
    const isBusy = (node: Node): boolean =>
      node.machine.state !== undefined &&
      node.stoppedUntilUs <= timeUs &&
      (node.machine.inbox.length > 0 || writes(node));
    const order = shuffled(this.random, this.nodes);
    for (let steps = 0; steps < limit && this.world.checks.violation === undefined; steps++) {
      assert(steps < MAX_STEPS, "stores become idle while no time passes");
      if (!order.some(isBusy)) return;
      do order.push(order.shift()!);
      while (!isBusy(order[0]!));
      const node = order[0]!;
      while (writes(node) && (node.machine.inbox.length === 0 || below(this.random, 4) > 0))
        node.machine.inbox.push(this.#work(node));
      const { inbox } = node.machine;
      node.machine.inbox = below(this.random, 16) === 0 ? inbox.splice(1) : [];
      this.step(node, inbox);
    }
  }

  request({ machine }: Node, call: TikvCall, onReply: (reply: TikvReply) => void): void {
    const ticket = (machine.nextTicket++ * this.nodes.length + machine.node) as Ticket;
    this.#callers.set(ticket, onReply);
    this.give(machine.node, { type: "request", ticket, call });
  }

  verify({ machine }: Node, check: CheckName, holds: boolean, problem: string): void {
    verify({ world: this.world, machine }, check, holds ? undefined : problem);
  }

  /** The write in progress may be done in part. */
  crash(node: Node, kind: Crash, downUs: number): void {
    const { machine, work } = node;
    if (machine.state === undefined) return;
    if (work[0]?.type === "write") {
      machine.disk.submit(work[0]);
      machine.disk.start(this.random, work[0].lane);
    }
    machine.disk.crash(kind, this.random);
    Object.assign(machine, { state: undefined, inbox: [], incarnation: machine.incarnation + 1 });
    Object.assign(node, { work: [], responses: [], stalledUntilUs: 0 });
    node.stoppedUntilUs = this.timeUs + downUs;
    this.#late = this.#late.filter(({ to, input }) => to !== machine.node || "message" in input);
    for (const other of kind === "power" ? [] : this.nodes.keys())
      this.give(other, { type: "unreachable", store: machine.id });
  }

  protected openTables({ disk }: StoreMachine): TableCache {
    return new TableCache(disk, CACHE_BYTES);
  }

  protected start(node: Node): void {
    const { machine } = node;
    machine.status = "up";
    machine.incarnation += 1;
    machine.starts += 1;
    machine.tables = this.openTables(machine);
    const config = { ...machine.config, seed: machine.config.seed + machine.starts };
    const opened = engine.open(machine.tables, config, readClock(machine.clock, this.timeUs));
    if (!opened.ok) throw new Error(`${machine.name} cannot open its data: ${opened.detail}`);
    machine.state = opened.state;
    if (!this.isCopy) {
      machine.watched = new TableCache(machine.disk, CACHE_BYTES);
      machine.seen.clear();
      emitChanges(this.world, machine, opened.state);
    }
    this.perform(node, opened.effects);
  }

  protected step(node: Node, inputs: readonly StoreInput[]): void {
    const [{ world }, { machine }] = [this, node];
    const before = machine.state!;
    const now = readClock(machine.clock, this.timeUs);
    const {
      state: after,
      effects,
      readWork,
    } = withDamage(node, () => engine.step(before, now, machine.tables, inputs));
    machine.state = after;
    machine.id = engine.storeId(after) ?? machine.id;
    if (!this.isCopy) {
      node.responses = [...inputs.filter(isResponse).reverse(), ...node.responses].slice(0, 24);
      mix(world.trace.hash, (effects.length << 4) | machine.node);
      publishedOf(world).issuedTs = this.pd.lastTs;
      for (const effect of effects) {
        if (effect.type === "log") logged(world, machine, effect);
        if (effect.type !== "send" || effect.message.type !== "raft") continue;
        const { region, from, to, message } = effect.message;
        emit(world, RAFT_MESSAGE_PRODUCED, machine, region, from, to, message);
      }
      const changes = emitChanges(world, machine, after);
      emit(world, STORE_STEPPED, { machine, before, after, inputs, effects, readWork, changes });
    }
    this.perform(node, effects);
  }

  protected perform(node: Node, effects: readonly StoreEffect[]): void {
    const { machine } = node;
    const received = throughAppendBatch(effects);
    for (const effect of effects) {
      // A rule may have crashed the store.
      if (machine.state === undefined) return;
      if (effect.type === "write" || effect.type === "job") node.work.push(effect);
      else if (effect.type === "reply") this.#reply(machine, effect);
      else if (effect.type === "stream") performStream(machine, effect);
      else if (effect.type === "yield") machine.inbox.push({ type: "resume" });
      else if (effect.type === "stop") throw new Error(`${machine.name} stops: ${effect.reason}`);
      else if (effect.type === "ask_placement") this.#ask(machine, effect);
      else if (effect.type === "send") {
        const sent = received(sentMessage(effect, machine.disk.observer()));
        this.#send(machine, effect.to, receivedMessage(sent, crc32));
      }
    }
  }

  /** The request has come from `request`, or over the kernel's network. */
  #reply(machine: StoreMachine, { ticket, reply }: StoreEffect & { type: "reply" }): void {
    this.#callers.get(ticket)?.(reply);
    answerCall(this.world, machine, ticket, { type: "reply", reply });
  }

  #send({ node, id: from, state }: StoreMachine, store: number, message: StoreMessage): void {
    const to = this.nodes.findIndex(({ machine }) => machine.id === store);
    const region = "region" in message ? message.region : undefined;
    const input = { type: "received", from, message, levels: engine.levelsOf(state!) } as const;
    for (const delayUs of this.#delaysUs(node, to, kindOf(message), region))
      this.give(to, input, delayUs);
  }

  #ask(machine: StoreMachine, effect: StoreEffect & { type: "ask_placement" }): void {
    const { incarnation } = machine;
    if (this.heartbeats === undefined || effect.call.method !== "RegionHeartbeat")
      return this.#respond(machine, effect);
    answer(this.pd, this.timeUs, effect.call);
    this.heartbeats.push(() => {
      if (machine.incarnation === incarnation) this.#respond(machine, effect);
    });
  }

  #respond(machine: StoreMachine, { ticket, call }: StoreEffect & { type: "ask_placement" }): void {
    const [delayUs] = this.#delaysUs(machine.node, PD, call.method);
    const given =
      delayUs === undefined
        ? ({ ok: false, reason: "unavailable" } as const)
        : ({ ok: true, reply: answer(this.pd, this.timeUs, call) } as const);
    // Most responses wait for the next tick or fault, and share its step.
    const isUrgent = given.ok && (this.pd.operators.length > 0 || !engine.isJoined(machine.state!));
    const input = { type: "placement_answer", ticket, answer: given } as const;
    this.give(machine.node, input, (delayUs ?? 0) + (isUrgent ? 0 : 1));
  }

  #delaysUs(from: number, to: number, kind: string, region?: number): readonly number[] {
    let delays: readonly number[] | undefined;
    for (const rule of this.rules) delays = rule.delaysUs(from, to, kind, region) ?? delays;
    return delays ?? [0];
  }

  protected give(to: number, input: StoreInput, delayUs = 0): void {
    const { machine } = this.nodes[to]!;
    if (delayUs > 0) this.#late.push({ atUs: this.timeUs + delayUs, to, input });
    else if (machine.state !== undefined) machine.inbox.push(input);
  }

  #work({ machine: { disk }, work }: Node): StoreInput {
    const effect = work.shift()!;
    if (effect.type === "write") {
      for (const operation of effect.operations) disk.perform(operation, this.random);
      return { type: "written", ticket: effect.ticket };
    }
    const slices = runStoreJob(effect.job, disk);
    let next = slices.next();
    for (; next.done !== true; next = slices.next())
      for (const operation of next.value) disk.perform(operation, this.random);
    assert(next.value.ok, "a job on a sound disk succeeds");
    return { type: "job_done", ticket: effect.ticket, result: next.value.result };
  }
}

/** Only this step meets the damage. The steps that probes and checkers try do not. */
function withDamage(node: Node, step: () => engine.StoreStep): engine.StoreStep {
  if (node.findDamage === undefined) return step();
  const { tables } = node.machine;
  const attempt = tables.attempt.bind(tables);
  tables.attempt = (kind, id, read, continues) => {
    const damage = kind === "read" ? node.findDamage?.() : undefined;
    if (damage === undefined) return attempt(kind, id, read, continues);
    node.findDamage = undefined;
    return { type: "corrupt", damage: [damage] };
  };
  const result = step();
  tables.attempt = attempt;
  return result;
}

/** Encodes a step's appends as one batch. Returns how each message arrives. */
function throughAppendBatch(effects: readonly StoreEffect[]): (sent: StoreMessage) => StoreMessage {
  const messages = effects.filter((e) => e.type === "send").map(({ message }) => message);
  const appends = messages.filter(batches.fitsAppendBatch);
  if (appends.length === 0) return (sent) => sent;
  const decoded = batches.decodeAppendBatch(batches.encodeAppendBatch(appends, createWriter()));
  assert(decoded.ok, "an append batch decodes");
  return (sent) => decoded.value[appends.findIndex((one) => one === sent)] ?? sent;
}

const isResponse = (input: StoreInput): boolean =>
  input.type === "received" && kindOf(input.message).endsWith("response");

export function kindOf(sent: StoreMessage): string {
  if (sent.type !== "raft") return sent.type;
  return "pre" in sent.message && sent.message.pre ? `pre_${sent.message.type}` : sent.message.type;
}
