/**
 * A request path with the engine's group commit. The engine's admission has limits in units of
 * work, which do not fit multiplied costs, so here a turn starts a fixed number of requests.
 */
import { Ticket } from "../../engine/base/ids.ts";
import { holdsWrites, isGroupedWrite, MAX_HOLD_MS } from "../../engine/store/index.ts";
import { WriteGroup } from "../../engine/service/write-group.ts";
import { timersOf } from "../../sim/cluster/service/timers.ts";
import { STORE_STEPPED } from "../../sim/kernel/events.ts";
import { requestTurn, wake } from "../../sim/kernel/inbox.ts";
import { serviceOf } from "../../sim/kernel/request-path.ts";
import { on } from "../../sim/kernel/run-state.ts";
import { sendRequest } from "../../sim/kernel/transport.ts";
import type { Call, Machine, StoreMachine, World } from "../../sim/kernel/world.ts";
import { isOfLoad } from "./costs.ts";

export function installRequestPath(world: World, requestsPerTurn: () => number): void {
  const waiting = new Map(world.stores.map((store) => [store, [] as Call[]]));
  const groups = new Map<Machine, WriteGroup<Call>>();
  const enqueue = (store: StoreMachine, call: Call): void => {
    waiting.get(store)!.push(call);
    requestTurn(world, store);
  };
  const groupOf = (store: StoreMachine): WriteGroup<Call> => {
    const group =
      groups.get(store) ??
      new WriteGroup<Call>({
        timers: timersOf(world, store),
        maxMs: MAX_HOLD_MS,
        holds: (count) => holdsWrites(store.state!, count),
        push: (call) => enqueue(store, call),
      });
    groups.set(store, group);
    return group;
  };
  on(world, STORE_STEPPED, (_, { machine }) => {
    // The step's costs have been charged by now, so the next turn begins after its end.
    if (groupOf(machine).isDue()) groupOf(machine).release();
  });
  serviceOf(world).path = {
    send: (call) => sendRequest(world, call),
    serve(call) {
      if (call.to.kind !== "store" || !isOfLoad(call.request)) start(world, call);
      else if (isGroupedWrite(call.request.method)) groupOf(call.to).add(call);
      else enqueue(call.to, call);
    },
    admit(store) {
      const calls = waiting.get(store)!;
      for (const call of calls.splice(0, requestsPerTurn())) start(world, call);
      return calls.length > 0;
    },
    cancel: () => undefined,
    abort: () => undefined,
    checkStream: () => undefined,
    refusal: () => undefined,
  };
}

function start(world: World, call: Call): void {
  const ticket = Ticket(call.to.nextTicket++);
  call.ticket = ticket;
  call.to.serving.set(ticket, call);
  (call.to.inbox as unknown[]).push({ type: "request", ticket, call: call.request });
  wake(world, call.to);
}
