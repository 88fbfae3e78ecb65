/** Passes admitted requests to a process, a store's writes through its group commit. */
import { Ticket } from "../../../engine/base/ids.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { UNAVAILABLE } from "../../../engine/protocol/status.ts";
import { Admission } from "../../../engine/service/admission/admission.ts";
import type { Server, Timers, Waiter } from "../../../engine/service/ports.ts";
import { WriteGroup } from "../../../engine/service/write-group.ts";
import { holdsWrites, isGroupedWrite, MAX_HOLD_MS } from "../../../engine/store/index.ts";
import type { PlacementCall } from "../../../engine/placement/types.ts";
import { NO_BACKLOG } from "../../../engine/store/reads/state.ts";
import type { StoreInput } from "../../../engine/store/types.ts";
import { reached } from "../coverage-points.ts";
import { CONNECTION_LOST } from "../../kernel/channel.ts";
import { givePlacement, giveStore, requestTurn } from "../../kernel/inbox.ts";
import { cancel } from "../../kernel/machines/machine.ts";
import type { Call, Machine, Outcome, World } from "../../kernel/world.ts";
import { SimulatedCall } from "./call.ts";

export class Requests implements Server {
  readonly admission: Admission | undefined;
  readonly #world: World;
  readonly #machine: Machine;
  readonly #group: WriteGroup<StoreInput> | undefined;
  readonly #running = new Map<Call, Waiter>();

  constructor(world: World, machine: Machine, timers: Timers) {
    this.#world = world;
    this.#machine = machine;
    if (machine.kind !== "store") return;
    this.#group = new WriteGroup<StoreInput>({
      timers,
      maxMs: MAX_HOLD_MS,
      holds: (count) => machine.state !== undefined && holdsWrites(machine.state, count),
      push: (input) => giveStore(world, machine, input),
    });
    this.admission = new Admission({
      timers,
      config: machine.config.admission,
      memoryBytes: machine.config.throttle.memoryBytes,
      storeId: () => machine.id,
      unfinishedReads: () => machine.state?.readPool.backlog ?? NO_BACKLOG,
      wake: () => requestTurn(world, machine),
      releaseWrites: this.#group.release,
    });
  }

  ask(method: string, request: unknown, waiter: Waiter): Ticket {
    const [world, machine] = [this.#world, this.#machine];
    const ticket = Ticket(machine.nextTicket++);
    const rpc = waiter.call instanceof SimulatedCall ? waiter.call : undefined;
    const answered = (outcome: Outcome): void => {
      this.#running.delete(call);
      if (outcome.type === "reply") waiter.answered(outcome.reply.response);
      else if (outcome.type === "refused") waiter.refused(outcome.code, outcome.message);
      else rpc?.end(UNAVAILABLE, CONNECTION_LOST);
    };
    const call: Call = {
      id: world.nextCall++,
      request: { method, request, ...(rpc?.traits && { traits: rpc.traits }) } as Call["request"],
      from: rpc?.header.caller ?? machine.node,
      to: machine,
      owner: { type: "callback", answered, isLocal: true },
      over: false,
      ticket,
    };
    this.#running.set(call, waiter);
    machine.serving.set(ticket, call);
    if (machine.kind === "store") {
      const input = { type: "request", ticket, call: call.request as TikvCall } as const;
      if (isGroupedWrite(method)) this.#group?.add(input);
      else giveStore(world, machine, input);
    } else
      givePlacement(world, machine, {
        type: "request",
        ticket,
        call: call.request as PlacementCall,
      });
    return ticket;
  }

  cancelAll(rpc: SimulatedCall): void {
    for (const [call, waiter] of this.#running) if (waiter.call === rpc) this.#cancel(call);
  }

  cancel(ticket: Ticket): void {
    const call = this.#machine.serving.get(ticket);
    if (call !== undefined) this.#cancel(call);
  }

  #cancel(call: Call): void {
    const waiter = this.#running.get(call);
    this.#running.delete(call);
    waiter?.cancelled?.();
    cancel(this.#world, call);
  }

  afterStep(): void {
    if (this.#group?.isDue() !== true) return;
    reached(this.#world, "writes grouped");
    this.#group.release();
  }
}
