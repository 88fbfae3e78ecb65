/** A connection's admission queue, which tells the checkers what it gets and what it starts. */
import type { Ticket } from "../../../engine/base/ids.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import type { AdmittedWaiter, Entry } from "../../../engine/service/admission/entry.ts";
import type { Flow } from "../../../engine/service/admission/flow.ts";
import { AdmissionQueue } from "../../../engine/service/admission/queue.ts";
import type { ReplyGate } from "../../../engine/service/admission/reply-gate.ts";
import { holdersOf } from "../holders.ts";
import { emit, type PerRun, perRun } from "../../kernel/run-state.ts";
import type { Machine, World } from "../../kernel/world.ts";
import { reached } from "../coverage-points.ts";
import { REQUEST_ADMITTED, REQUEST_ARRIVED } from "./events.ts";
import type { Requests } from "./requests.ts";

/**
 * While it is on, stores serve all requests in order of arrival. Admission is compared with that.
 */
export const admissionBypass: PerRun<{ isOn: boolean }> = perRun(() => ({ isOn: false }));

export class ObservedQueue extends AdmissionQueue {
  readonly #world: World;
  readonly #machine: Machine;
  readonly #requests: Requests;
  readonly #flows = new Set<Flow>();

  constructor(world: World, machine: Machine, requests: Requests, gate: ReplyGate, max: number) {
    super(requests, gate, max);
    this.#world = world;
    this.#machine = machine;
    this.#requests = requests;
    const { name, incarnation } = machine;
    const items = (): Iterable<string> =>
      machine.incarnation === incarnation ? this.#held(gate) : [];
    holdersOf(world).push({ name, machine, items });
  }

  *#held(gate: ReplyGate): Generator<string, void> {
    if (this.size > 0) yield "a request in a connection's queue";
    if (gate.running > 0) yield "room for a reply";
    for (const flow of this.#flows) if (flow.scans !== 0) yield "a flow with a running scan";
    if (this.#requests.admission?.statistics().waitingBytes) yield "the memory of a queue";
  }

  override start(entry: Entry, request: unknown): void {
    this.#flows.add(entry.flow);
    super.start(entry, request);
  }

  override admit(method: string, request: unknown, waiter: AdmittedWaiter): void {
    const [world, machine] = [this.#world, this.#machine];
    if (machine.kind !== "store") return super.admit(method, request, waiter);
    if (admissionBypass(world).isOn) {
      waiter.ticket = this.#requests.ask(method, request, waiter);
      return;
    }
    const arrival = { machine, call: { method, request } as TikvCall, waiter };
    let ticket: Ticket | undefined;
    // Admission may pass a copy of the request on, so only the ticket shows which one has started.
    Object.defineProperty(waiter, "ticket", {
      get: () => ticket,
      set(given: Ticket) {
        ticket = given;
        emit(world, REQUEST_ADMITTED, arrival);
      },
    });
    emit(world, REQUEST_ARRIVED, arrival);
    super.admit(method, request, waiter);
    if (ticket === undefined && !waiter.ended) reached(world, "request queued");
  }
}
