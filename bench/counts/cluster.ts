/**
 * A placement member, stores and the ports of a client in one thread and in virtual time. In each
 * round every node with inputs makes one step. A message, a reply and a sync take one round.
 */
import { crc32 } from "../../engine/base/checksum.ts";
import { setImmediate } from "node:timers/promises";
import { assert } from "../../engine/base/assert.ts";
import { PeerId, Ticket } from "../../engine/base/ids.ts";
import type { Now } from "../../engine/base/time.ts";
import type { Answer, Ports, Signal } from "../../client/core/ports.ts";
import * as placement from "../../engine/placement/index.ts";
import type { PdCall, PdReply, TikvCall, TikvReply } from "../../engine/protocol/services.ts";
import { CountingReader, countMessage, countWrites } from "../../engine/storage/io-counts.ts";
import { createWire } from "../../engine/base/wire.ts";
import { createWriter } from "../../engine/protocol/writer.ts";
import { encodeAppendBatch, fitsAppendBatch } from "../../engine/region/append-batch.ts";
import { TableCache } from "../../engine/storage/table/cache.ts";
import { runStoreJob } from "../../engine/store/disk/jobs.ts";
import * as store from "../../engine/store/index.ts";
import { MemoryDisk } from "../../runtime/files/memory-disk.ts";

const TICK_MS = 50;

export interface StoreNode {
  readonly disk: MemoryDisk;
  readonly tables: TableCache;
  readonly meter: store.IoMeter;
  state: store.StoreState;
  readonly inputs: store.StoreInput[];
}

/** The arguments of a store's step. The step is pure, so they suffice to repeat it. */
export interface RecordedStep {
  readonly node: StoreNode;
  readonly now: Now;
  readonly inputs: readonly store.StoreInput[];
}

export class LockstepCluster {
  readonly stores: readonly StoreNode[];
  readonly ports: Ports;
  member: placement.PlacementState;
  /** The steps of the stores are appended while this is set. */
  recording: RecordedStep[] | undefined;
  nowMs: number = 0;
  readonly #roundMs: number;
  readonly #memberInputs: placement.PlacementInput[] = [];
  readonly #callers = new Map<Ticket, (reply: unknown) => void>();
  #sleepers: { readonly untilMs: number; readonly wake: () => void }[] = [];
  readonly #wire = createWire();
  readonly #writer = createWriter();
  #tickets = 0;
  #tickAt = 0;

  constructor(configs: readonly store.StoreConfig[], roundMs: number) {
    this.#roundMs = roundMs;
    const id = PeerId(1);
    const members = [{ id, name: "pd", peerUrls: ["http://pd:1"], clientUrls: ["http://pd:2"] }];
    const own = { id, members, seed: 1, clusterIdSeed: 1n, maxReplicas: configs.length };
    const config = { ...placement.DEFAULT_CONFIG, ...own, schedulers: [] };
    const member = placement.open(new MemoryDisk("pd"), config, this.#now());
    assert(member.ok, "an empty directory opens");
    this.member = member.state;
    this.#performForMember(member.effects);
    this.stores = configs.map((one) => {
      const disk = new MemoryDisk(one.address);
      const tables = new TableCache(disk, one.cacheBytes);
      const opened = store.open(tables, one, this.#now());
      assert(opened.ok, "an empty directory opens");
      const meter = new store.IoMeter(tables.reads.io);
      const node = { disk, tables, meter, state: opened.state, inputs: [] };
      this.#perform(node, opened.effects);
      return node;
    });
    this.ports = {
      transport: {
        tikv: (address, call) => this.call(address, call),
        pd: (_, call) =>
          new Promise((done) => this.#askMember(call, (reply) => done({ ok: true, reply }))),
      },
      clock: {
        nowMs: () => this.nowMs,
        sleep: (ms, signal) => this.#sleep(ms, signal),
      },
      random: { next: () => 0.5 },
      log: undefined,
    };
  }

  call(address: string, call: TikvCall): Promise<Answer<TikvReply>> {
    const node = this.stores.find(({ state }) => state.config.address === address)!;
    return new Promise((done) => {
      const ticket = this.#ticket((reply: TikvReply) => done({ ok: true, reply }));
      node.inputs.push({ type: "request", ticket, call });
    });
  }

  order(order: placement.AdminOrder): void {
    this.#memberInputs.push({ type: "admin", ticket: Ticket(++this.#tickets), order });
  }

  /** Makes rounds until `work` has ended. */
  async run<T>(work: Promise<T>): Promise<T> {
    let hasEnded = false;
    const end = (): void => void (hasEnded = true);
    work.then(end, end);
    await this.until(() => hasEnded);
    return work;
  }

  async until(isDone: () => boolean): Promise<void> {
    for (const endMs = this.nowMs + 600_000; ; this.#round()) {
      // The client's promises run between the rounds.
      await setImmediate();
      if (isDone()) return;
      assert(this.nowMs < endMs, "the cluster makes progress");
    }
  }

  #sleep(ms: number, signal: Signal | undefined): Promise<void> {
    if (signal?.aborted === true) return Promise.resolve();
    return new Promise((resolve) => {
      const wake = (): void => {
        signal?.removeEventListener("abort", wake);
        resolve();
      };
      signal?.addEventListener("abort", wake);
      this.#sleepers.push({ untilMs: this.nowMs + ms, wake });
    });
  }

  #round(): void {
    const queues = [this.#memberInputs, ...this.stores.map(({ inputs }) => inputs)];
    const isIdle = queues.every(({ length }) => length === 0);
    this.nowMs = isIdle ? this.#tickAt : this.nowMs + this.#roundMs;
    if (this.nowMs >= this.#tickAt) {
      this.#tickAt += TICK_MS;
      for (const inputs of queues) inputs.push({ type: "tick" });
    }
    const now = this.#now();
    const arrived = this.stores.map(({ inputs }) => inputs.splice(0));
    if (this.#memberInputs.length > 0) {
      const { state, effects } = placement.step(this.member, now, this.#memberInputs.splice(0));
      this.member = state;
      this.#performForMember(effects);
    }
    for (const [at, node] of this.stores.entries()) {
      const inputs = arrived[at]!;
      if (inputs.length === 0) continue;
      this.recording?.push({ node, now, inputs });
      const { state, effects } = store.step(node.state, now, node.tables, inputs);
      node.state = state;
      this.#perform(node, effects);
    }
    for (const { untilMs, wake } of this.#sleepers) if (untilMs <= this.nowMs) wake();
    this.#sleepers = this.#sleepers.filter(({ untilMs }) => untilMs > this.nowMs);
  }

  #perform(node: StoreNode, effects: readonly store.StoreEffect[]): void {
    const { inputs, disk, meter } = node;
    for (const effect of effects) {
      meter.count(effect, node.state);
      if (effect.type === "send") {
        const from = store.storeId(node.state)!;
        const target = this.stores.find(({ state }) => store.storeId(state) === effect.to);
        const io = meter.countOf(effect.message);
        const sent = store.sentMessage(effect, new CountingReader(disk, io));
        const bytes = fitsAppendBatch(sent)
          ? encodeAppendBatch([sent], this.#writer)
          : store.lendStoreMessage(sent, this.#wire);
        countMessage(io, bytes.length);
        const message = store.receivedMessage(sent, crc32);
        target?.inputs.push({ type: "received", from, message });
      } else if (effect.type === "write") {
        disk.perform(effect, (done) => inputs.push(done));
      } else if (effect.type === "job") {
        runJob(node, effect);
      } else if (effect.type === "reply") {
        this.#answer(effect.ticket, effect.reply);
      } else if (effect.type === "ask_placement") {
        const { ticket, call } = effect;
        this.#askMember(call, (reply) => {
          const answer = reply === undefined ? UNAVAILABLE : ({ ok: true, reply } as const);
          inputs.push({ type: "placement_answer", ticket, answer });
        });
      } else assert(effect.type === "log" || effect.type === "yield", `no ${effect.type} occurs`);
    }
  }

  #performForMember(effects: readonly placement.PlacementEffect[]): void {
    for (const effect of effects) {
      if (effect.type === "write")
        this.#memberInputs.push({ type: "written", ticket: effect.ticket });
      else if (effect.type === "reply") this.#answer(effect.ticket, effect.reply);
      else if (effect.type === "refuse") this.#answer(effect.ticket, undefined);
    }
  }

  #askMember(call: PdCall, answered: (reply: PdReply) => void): void {
    this.#memberInputs.push({ type: "request", ticket: this.#ticket(answered), call });
  }

  #ticket(answered: (reply: never) => void): Ticket {
    const ticket = Ticket(++this.#tickets);
    this.#callers.set(ticket, answered as (reply: unknown) => void);
    return ticket;
  }

  #answer(ticket: Ticket, reply: unknown): void {
    this.#callers.get(ticket)?.(reply);
    this.#callers.delete(ticket);
  }

  #now(): Now {
    return { monotonicMs: this.nowMs, wallMs: 1_700_000_000_000 + this.nowMs };
  }
}

const UNAVAILABLE = { ok: false, reason: "unavailable" } as const;

function runJob(
  { disk, meter, inputs }: StoreNode,
  { ticket, job }: Extract<store.StoreEffect, { readonly type: "job" }>,
): void {
  const io = meter.counts[store.causeOfJob(job)];
  const code = runStoreJob(job, new CountingReader(disk, io));
  let next = code.next();
  for (; next.done !== true; next = code.next()) {
    countWrites(io, next.value);
    disk.performSlice(next.value, () => undefined);
  }
  assert(next.value.ok, "a job in memory succeeds");
  inputs.push({ type: "job_done", ticket, result: next.value.result });
}
