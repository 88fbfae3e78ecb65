/**
 * The stores of `raft-groups`, with every message, request, tick and disk completion in one list of
 * pending inputs. A run may deliver them in any order, and a hold keeps some of them back.
 */
import { assert } from "../../../engine/base/assert.ts";
import { crc32 } from "../../../engine/base/checksum.ts";
import type { Ticket } from "../../../engine/base/ids.ts";
import type { PdCall, TikvCall, TikvReply } from "../../../engine/protocol/services.ts";
import { TableCache } from "../../../engine/storage/table/cache.ts";
import * as engine from "../../../engine/store/index.ts";
import type { StoreEffect, StoreInput, StoreMessage } from "../../../engine/store/types.ts";
import { below, pick } from "../../base/random.ts";
import type { Crash } from "../../disk/disk.ts";
import { performStream } from "../../kernel/streams.ts";
import type { StoreMachine } from "../../kernel/world.ts";
import { kindOf, type Node, Stores, TICK_US } from "../raft/stores.ts";
import { beginDiskWork, SLOW_READ_US } from "./disks.ts";
import { isRoutine, replyOf } from "./placement.ts";
import { answer, type Placement } from "../raft/placement.ts";

export interface Pending {
  readonly to: Node;
  /** A type of message, or for example `tick`, `disk log`, `PD Tso` or `call KvCommit`. */
  readonly kind: string;
  /** Only a message has a sender. It can be lost or repeated, and outlasts a crash. */
  readonly from?: Node;
  readonly region?: number | undefined;
  /** A routine input causes no step, and arrives with the next one. */
  readonly isRoutine?: boolean;
  /** Completes the work. Returns undefined if the store gets no input yet. */
  readonly take: () => StoreInput | undefined;
}

export interface Hold {
  readonly matches: (pending: Pending) => boolean;
  /** Whether the messages that it matches are lost instead of delayed. */
  readonly drops: boolean;
}

/** The reply is undefined if the store has crashed or refused the call. */
type Caller = (reply: TikvReply | undefined) => void;

/** More steps than this without a tick are a livelock. */
const MAX_STEPS = 10_000;
/** Many jobs advance by one phase in each tick. A short tick causes no heartbeats. */
export const SHORT_TICK_US = 11_000;
const SHORT_TICKS = 6;

export class Cluster extends Stores {
  pending: Pending[] = [];
  holds: Hold[] = [];
  /** One earlier message of each kind and receiver, which a fault may deliver again. */
  readonly oldMessages: Map<string, Pending> = new Map();
  /** Callbacks that run when the time next advances. */
  sleepers: (() => void)[] = [];
  /** Slow disks make the stores read asynchronously. */
  hasSlowReads = false;
  /** A damaged table or a drifting clock can disturb a store at any later time. */
  hasLastingFault = false;
  /** If set, lookups get these regions, as from a new PD leader with an older catalog. */
  outdatedRegions: Placement["regions"] | undefined;
  /** This store never starts again. */
  lost: Node | undefined;
  readonly #callers = this.nodes.map(() => new Map<Ticket, Caller>());

  get hasFailed(): boolean {
    return this.world.checks.violation !== undefined;
  }

  /** Returns the inputs that no hold keeps back. */
  ready(): Pending[] {
    return this.pending.filter((one) => !this.holds.some(({ matches }) => matches(one)));
  }

  /** Gives inputs of one store to it in one step. */
  deliver(some: readonly Pending[]): void {
    const node = some[0]!.to;
    this.pending = this.pending.filter((one) => !some.includes(one));
    if (node.machine.state === undefined) return;
    const inputs = some.map(({ take }) => take()).filter((input) => input !== undefined);
    if (inputs.length === 0) return;
    this.world.events += 1;
    this.step(node, inputs);
  }

  /** Gives one store all its inputs in order. Returns false if all stores are idle. */
  deliverInOrder(): boolean {
    const ready = this.ready();
    const urgent = ready.filter((one) => one.isRoutine !== true);
    if (urgent.length === 0) return false;
    const { to } = below(this.random, 4) === 0 ? pick(this.random, urgent) : urgent[0]!;
    this.deliver(ready.filter((one) => one.to === to));
    return true;
  }

  /** Advances the time. Each store then has a pending tick, unless it stays down. */
  advance(us: number): void {
    this.world.timeUs = this.timeUs += us;
    for (const node of this.nodes) {
      if (node.machine.state?.drain?.isDone === true) this.crash(node, "process", 0);
      if (node.stoppedUntilUs > this.timeUs) continue;
      if (node.machine.state === undefined) this.start(node);
      if (!this.pending.some(({ to, kind }) => to === node && kind === "tick"))
        this.give(node.machine.node, { type: "tick" });
    }
    for (const resume of this.sleepers.splice(0)) resume();
  }

  /** Runs until `isDone`, which is asked after each step. Time passes only while all are idle. */
  runUntil(isDone: (isIdle: boolean) => boolean, withinUs: number): boolean {
    const untilUs = this.timeUs + withinUs;
    for (let [ticks, steps] = [0, 0]; !this.hasFailed; steps++) {
      assert(steps < MAX_STEPS, "stores become idle while no time passes");
      if (isDone(false)) return true;
      if (this.deliverInOrder()) continue;
      if (isDone(true)) return true;
      if (this.timeUs >= untilUs) break;
      const hasWorked = ticks === 0 || steps > this.nodes.length + 1;
      const isShort = ticks++ < SHORT_TICKS && hasWorked && this.pd.operators.length > 0;
      this.advance(isShort ? SHORT_TICK_US : TICK_US);
      steps = 0;
    }
    return false;
  }

  call(to: Node, call: TikvCall, caller: Caller): void {
    const ticket = to.machine.nextTicket++ as Ticket;
    this.#callers[to.machine.node]!.set(ticket, caller);
    const take = (): StoreInput => ({ type: "request", ticket, call });
    this.pending.push({ to, kind: `call ${call.method}`, take });
  }

  override give(node: number, input: StoreInput): void {
    const to = this.nodes[node]!;
    if (to.machine.state !== undefined)
      this.pending.push({ to, kind: input.type, take: () => input });
  }

  override crash(node: Node, kind: Crash, downUs: number): void {
    super.crash(node, kind, downUs);
    this.pending = this.pending.filter(({ to, from }) => to !== node || from !== undefined);
    node.machine.streams.clear();
    for (const ticket of this.#callers[node.machine.node]!.keys()) this.#answer(node, ticket);
  }

  protected override openTables({ disk, config }: StoreMachine): TableCache {
    return new TableCache(disk, config.cacheBytes, () => (this.hasSlowReads ? SLOW_READ_US : 0));
  }

  protected override perform(node: Node, effects: readonly StoreEffect[]): void {
    const { machine } = node;
    for (const effect of effects) {
      if (effect.type === "send")
        this.#send(node, effect.to, engine.sentMessage(effect, machine.disk));
      else if (effect.type === "ask_placement") this.#ask(node, effect.ticket, effect.call);
      else if (effect.type === "reply") this.#answer(node, effect.ticket, effect.reply);
      else if (effect.type === "refuse") this.#answer(node, effect.ticket);
      else if (effect.type === "stream") performStream(machine, effect);
      else if (effect.type === "yield") this.give(machine.node, { type: "resume" });
      else if (effect.type === "stop") throw new Error(`${machine.name} stops: ${effect.reason}`);
      else if (effect.type === "write" || effect.type === "job" || effect.type === "read")
        beginDiskWork(machine.disk, this.random, effect, (kind, take) =>
          this.pending.push({ to: node, kind, take }),
        );
    }
  }

  #answer({ machine }: Node, ticket: Ticket, reply?: TikvReply): void {
    const callers = this.#callers[machine.node]!;
    const caller = callers.get(ticket);
    callers.delete(ticket);
    caller?.(reply);
  }

  #send(from: Node, store: number, sent: StoreMessage): void {
    const to = this.nodes.find(({ machine }) => machine.id === store)!;
    const levels = engine.levelsOf(from.machine.state!);
    const take = (): StoreInput => {
      const message = engine.receivedMessage(this.#throughCodec(sent), crc32);
      return { type: "received", from: from.machine.id, message, levels };
    };
    const region = "region" in sent ? sent.region : undefined;
    const pending = { to, kind: kindOf(sent), from, region, take };
    const name = `${pending.kind} ${store}`;
    if (!this.oldMessages.has(name) || below(this.random, 4) === 0)
      this.oldMessages.set(name, pending);
    if (!this.holds.some(({ matches, drops }) => drops && matches(pending)))
      this.pending.push(pending);
  }

  /** Raft's messages are frequent, and other scenarios encode enough of them. */
  #throughCodec(sent: StoreMessage): StoreMessage {
    if (sent.type === "raft") return sent;
    const { wire } = this.world;
    const decoded = engine.decodeStoreMessages(engine.encodeStoreMessage(sent, wire), wire);
    assert(decoded.ok, "a message decodes");
    return decoded.value[0]!;
  }

  #ask(to: Node, ticket: Ticket, call: PdCall): void {
    const isLookup = call.method === "GetRegionByID" || call.method === "ScanRegions";
    const regions = isLookup ? this.outdatedRegions : undefined;
    const reply = regions
      ? answer({ ...this.pd, regions }, this.timeUs, call)
      : replyOf(this, call);
    const take = (): StoreInput => ({
      type: "placement_answer",
      ticket,
      answer: { ok: true, reply },
    });
    this.pending.push({ to, kind: `PD ${call.method}`, isRoutine: isRoutine(reply), take });
  }
}
