/**
 * One connection's side of admission. Its requests wait in one flow for each priority, until the
 * store has time for them (`admission.ts`) and the connection has room for their replies
 * (`reply-gate.ts`). On a placement member they wait only for room.
 */
import { readCost } from "../../protocol/cost.ts";
import { CommandPri, type Context } from "../../protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../protocol/services.ts";
import { responseBytes } from "../../protocol/sizes.ts";
import { RESOURCE_EXHAUSTED } from "../../protocol/status.ts";
import { STORE_METHODS } from "../../protocol/store-methods.ts";
import type { Server } from "../ports.ts";
import type { Admission } from "./admission.ts";
import { type AdmittedWaiter, Entry, type Owner } from "./entry.ts";
import { Flow, Waiting } from "./flow.ts";
import { needsRoom, type ReplyGate } from "./reply-gate.ts";
import { isRead, workOfReply } from "./request-cost.ts";

export const MAX_WAITING = 65_536;
/** Each priority gets this many times the work of the next lower one. */
const PRIORITY_WEIGHT = 8;
const PLACEMENT_READ = readCost(Infinity, 0);

export interface AdmittingServer extends Server {
  /** Only a store has it. */
  readonly admission?: Admission | undefined;
}

export class AdmissionQueue implements Owner {
  readonly #server: AdmittingServer;
  readonly #gate: ReplyGate | undefined;
  readonly #maxWaiting: number;
  /** Indexed by `CommandPri`. */
  readonly #flows: readonly Flow[];

  /** A client in the store's process has no `gate`. */
  constructor(server: AdmittingServer, gate?: ReplyGate, maxWaiting: number = MAX_WAITING) {
    this.#server = server;
    this.#gate = gate;
    this.#maxWaiting = maxWaiting;
    const total = server.admission?.waiting ?? new Waiting();
    this.#flows = [1, 1 / PRIORITY_WEIGHT, PRIORITY_WEIGHT].map(
      (weight) => new Flow(weight, total),
    );
  }

  /** Waiting requests. */
  get size(): number {
    return this.#flows.reduce((sum, flow) => sum + flow.waiting.count, 0);
  }

  /**
   * Whether the client should stop sending. A queue alone is no reason, because commits and
   * cancellations must still arrive.
   */
  get isFull(): boolean {
    const { admission } = this.#server;
    if (admission === undefined || !this.isReading) return this.size > 0;
    return this.#flows.some((flow) => admission.exceedsMemory(flow, 1));
  }

  get isReading(): boolean {
    return this.#gate?.hasAnyRoom !== false;
  }

  /** Passes a request to the server, now or later, or refuses it. */
  admit(method: string, request: unknown, waiter: AdmittedWaiter): void {
    const { admission } = this.#server;
    const isGated = this.#gate !== undefined && needsRoom(method, request);
    const response = admission?.settleEarlier({ method, request } as TikvCall);
    if (response !== undefined) return waiter.answered(response);
    const cost = admission ? STORE_METHODS.get(method)?.cost(request) : undefined;
    if (cost === undefined && (admission || !isGated)) {
      waiter.ticket = this.#server.ask(method, request, waiter);
      return;
    }
    const priority = (request as { readonly context?: Context }).context?.priority;
    const flow = this.#flows[priority ?? CommandPri.Normal] ?? this.#flows[CommandPri.Normal]!;
    const needs = { cost: cost ?? PLACEMENT_READ, needsRoom: isGated };
    const entry = new Entry(this, flow, method, request, waiter, needs);
    if (isGated && flow.waiting.count >= this.#maxWaiting && !(admission && this.isReading)) {
      const cause = "requests of this connection wait for earlier replies to be read";
      return waiter.refused(RESOURCE_EXHAUSTED, `${this.#maxWaiting} ${cause}`);
    }
    entry.followsOwn = flow.waiting.count > 0 || !this.hasRoomFor(entry);
    if (admission !== undefined) admission.admit(entry);
    else if (!entry.followsOwn) this.start(entry, request);
    else this.#enqueue(entry, "last");
    if (flow.waiting.count > 0) this.#gate?.recheckLater(this);
  }

  /** The connection may have room again. */
  resume(): void {
    const { admission } = this.#server;
    for (const flow of this.#flows) {
      while (flow.waiting.count > 0) {
        const entry = flow.next((one) => one.waiter.ended || this.hasRoomFor(one));
        if (entry === undefined) break;
        if (admission !== undefined) return admission.wake();
        flow.take(entry);
        if (!entry.waiter.ended) this.start(entry, entry.request);
      }
    }
  }

  /** Cancels the waiting requests. */
  clear(): void {
    for (const flow of this.#flows) {
      flow.retain(({ waiter }) => {
        waiter.cancelled?.();
        return false;
      });
    }
  }

  hasRoomFor(entry: Entry): boolean {
    return !entry.needsRoom || this.#gate!.hasRoomFor(entry);
  }

  start(entry: Entry, request: unknown): void {
    if (entry.needsRoom) this.#gate!.started(entry);
    const isMeasured = entry.needsRoom || entry.sequence > 0 || isRead(entry.cost.kind);
    const { method, waiter } = entry;
    waiter.ticket = this.#server.ask(method, request, isMeasured ? entry : waiter);
  }

  answered(entry: Entry, response: unknown): void {
    this.finished(entry);
    const { kind } = entry.cost;
    if (!entry.needsRoom && !isRead(kind)) return entry.waiter.answered(response);
    const bytes = (this.#gate?.sizeOf ?? responseBytes)(response);
    if (isRead(kind)) this.#server.admission?.noteRead(entry, workOfReply(response, bytes));
    if (!entry.needsRoom || this.#gate!.accepts(entry.method, bytes))
      return entry.waiter.answered(response, bytes);
    entry.followsOwn = true;
    this.#enqueue(entry, "first");
    this.#gate!.recheckLater(this);
  }

  finished(entry: Entry): void {
    if (entry.needsRoom) this.#gate!.finished(entry);
    this.#server.admission?.noteFinished(entry);
  }

  #enqueue(entry: Entry, at: "first" | "last"): void {
    const { admission } = this.#server;
    if (admission !== undefined) return admission.enqueue(entry, at);
    entry.flow.add(entry, at);
  }
}
